package dev.muster.protocol.job;

import java.util.Map;
import java.util.Optional;

/**
 * How the ranks of a plain command are told apart beside their environment, as {@code
 * muster.worker.settings} have it.
 *
 * @param macros whether {@code ${local_rank}} in an argument is the rank's
 * @param virtualLocalRank whether each rank sees one GPU and takes itself for local rank 0
 * @param preload whether ranks of Python scripts may be forked from a process that has imported
 *     what they will import; empty if the setting is absent
 */
public record ScriptStart(boolean macros, boolean virtualLocalRank, Optional<Boolean> preload) {
  public static final String MACROS = "macros";
  public static final String VIRTUAL_LOCAL_RANK = "virtual-local-rank";
  public static final String PRELOAD = "preload";
  public static final String FRAMEWORK_HOOKS = "framework-hooks";
  public static final String LOGGER_HOOKS = "logger-hooks";

  /** Set for scripts that only take note of SIGTERM, as JAX does: a restart does not wait. */
  public static final String IGNORES_SIGTERM = "ignores-sigterm";

  /** What the settings of a job say. */
  public static ScriptStart of(JobSpec.WorkerSpec worker) {
    return new ScriptStart(
        says(worker.settings(), MACROS),
        says(worker.settings(), VIRTUAL_LOCAL_RANK),
        Optional.ofNullable(worker.settings().get(PRELOAD)).map(s -> !s.equalsIgnoreCase("false")));
  }

  /** Whether ranks are forked where that is possible. */
  public boolean preloads() {
    return preload.orElse(true);
  }

  /** Returns whether a job's ranks keep running after SIGTERM. */
  public static boolean ignoresSigterm(JobSpec.WorkerSpec worker) {
    return says(worker.settings(), IGNORES_SIGTERM);
  }

  /** Whether Muster acts in the ranks of this unmanaged command when they import a framework. */
  public static boolean hooksFrameworks(JobSpec.WorkerSpec worker) {
    return !worker.managed() && !"false".equalsIgnoreCase(worker.settings().get(FRAMEWORK_HOOKS));
  }

  /** Whether a script's TensorBoard, MLflow and W&amp;B continue their runs after a recovery. */
  public static boolean hooksLoggers(JobSpec.WorkerSpec worker) {
    return (worker.ownGroups() || hooksFrameworks(worker))
        && !"false".equalsIgnoreCase(worker.settings().get(LOGGER_HOOKS));
  }

  private static boolean says(Map<String, String> settings, String name) {
    return Boolean.parseBoolean(settings.get(name));
  }
}
