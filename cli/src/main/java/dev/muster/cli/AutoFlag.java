package dev.muster.cli;

import dev.muster.cli.plan.AutopilotDriver;
import dev.muster.cli.torchrun.PythonClient;
import dev.muster.planner.run.Autopilot;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.topology.SmallerMeshes;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import picocli.CommandLine.Option;

/** {@code --auto}: chooses the settings that the user left unset, and adjusts them mid-run. */
final class AutoFlag {
  private static final String WORKERS = "muster.job.workers";
  private static final String MIN_WORKERS = "muster.job.min-workers";

  @Option(
      names = "--auto",
      description =
          "Pick the settings you did not set, and adjust workers, spares and nodes"
              + " during the run when that raises throughput. Logs each change with its"
              + " reason. Keeps settings that affect the result.")
  private boolean given;

  /** The same as {@link #job} for a run on this machine, whose GPUs or cores say how many train. */
  JobFile jobHere(Path file, Map<String, String> overrides, Map<String, String> others) {
    var chosen = new LinkedHashMap<>(others);
    if (given) {
      chosen.putIfAbsent(WORKERS, Integer.toString(PythonClient.places()));
    }
    return job(file, overrides, chosen);
  }

  boolean given() {
    return given;
  }

  /**
   * The job as its user describes it; what neither the file nor the command line names is chosen.
   *
   * @param others defaults of this kind of run
   */
  JobFile job(Path file, Map<String, String> overrides, Map<String, String> others) {
    if (!given) {
      return JobFile.of(file, overrides, others);
    }
    var chosen = new LinkedHashMap<>(others);
    chosen.putIfAbsent("muster.job.meanwhile", "train");
    var job = JobFile.of(file, overrides, chosen);
    if (job.shipped()) {
      boolean smaller = job.spec().worker().settings().containsKey(SmallerMeshes.SETTING);
      int fewest = smaller ? 1 : Math.min(job.unit(), job.spec().workers());
      chosen.putIfAbsent(MIN_WORKERS, Integer.toString(fewest));
    } else if (job.spec().worker().ownGroups()) {
      chosen.putIfAbsent("muster.worker.environment.MUSTER_AUTO", "1"); // see loader_tuning.py
    }
    return JobFile.of(file, overrides, chosen);
  }

  /** What was chosen at the start, and why. */
  List<String> reasons(JobFile job) {
    var reasons = new ArrayList<String>();
    if (given) {
      int workers = job.spec().workers();
      reasons.add(
          workers == PythonClient.places()
              ? "auto: %d workers, one for each GPU or core".formatted(workers)
              : "auto: %d workers, as specified".formatted(workers));
      reasons.add(sizes(job, "--min-workers"));
    }
    return reasons;
  }

  /** The nodes of a named run say how many workers it has. */
  List<String> reasonsOfNamedRun(JobFile job) {
    return given ? List.of(sizes(job, "--nnodes MIN:MAX or --min-workers")) : List.of();
  }

  private static String sizes(JobFile job, String flags) {
    return changes(job)
        ? "auto: workers and spares are adjusted to the measured step times"
        : ("auto: the number of workers is fixed because it may affect the result; set %s to let"
                + " it change")
            .formatted(flags);
  }

  /** Our own trainers make the same steps with any number of workers; of others their user says. */
  private static boolean changes(JobFile job) {
    var spec = job.spec();
    return spec.worker().managed() && (job.shipped() || spec.minWorkers() < spec.workers());
  }

  /** Until the run ends. */
  void fly(RunFolder folder, JobFile job, Consumer<String> screen) {
    if (!given || !job.spec().worker().managed()) {
      return;
    }
    var spec = job.spec();
    int unit = job.unit();
    var limits =
        new Autopilot.Limits(spec.minWorkers(), spec.workers(), n -> n % unit == 0, spec.replace());
    new AutopilotDriver(folder, job.settings(), new Autopilot(limits), screen).start();
  }
}
