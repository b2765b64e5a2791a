package dev.muster.cli;

import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.Settings;
import dev.muster.protocol.topology.Mesh;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Turns the mesh that a user has written into the one that a job stores. Its meaning is decided
 * once, when the run is created, and a line that is repeated later gets the run's mesh.
 */
final class MeshSetting {
  static final String KEY = "muster.worker.settings." + Mesh.SETTING;

  private static final String ENVIRONMENT = "muster.worker.environment.";
  private static final String WORKERS = "muster.job.workers";

  /** The keys that {@link #completed} reads. */
  static final List<String> INPUTS = List.of(KEY, WORKERS, ENVIRONMENT + Mesh.VARIABLE);

  private MeshSetting() {}

  /** Returns the keys of a command line, with its mesh as a new job stores it. */
  static Map<String, String> completed(Map<String, String> overrides) {
    var text = overrides.get(KEY);
    if (text == null) {
      return overrides;
    }
    var workers = overrides.getOrDefault(WORKERS, "");
    var stored = stored(text, workers.matches("[0-9]{1,9}") ? Integer.parseInt(workers) : 1);
    var all = new LinkedHashMap<>(overrides);
    all.put(KEY, stored);
    if (text.equals(overrides.get(ENVIRONMENT + Mesh.VARIABLE))) {
      variables(stored).forEach((name, value) -> all.put(ENVIRONMENT + name, value));
    }
    return all;
  }

  /**
   * Returns the text that a new job stores: the user's own, unless a convention applies.
   *
   * @throws UserError the text is not a valid mesh
   */
  static String stored(String text, int workers) {
    try {
      var stored = read(text).filledTo(workers).stored();
      return Mesh.isLiteral(text) && Mesh.parse(text).stored().equals(stored) ? text : stored;
    } catch (IllegalArgumentException e) {
      throw UserError.usage("bad mesh " + text + ": " + e.getMessage());
    }
  }

  /**
   * Programs choose their axes' names, so no plain list is refused. The master reports the axes.
   */
  private static Mesh read(String text) {
    if (!Mesh.isLiteral(text)) {
      return Mesh.typed(text);
    }
    try {
      return Mesh.conventional(text);
    } catch (IllegalArgumentException followsNoConvention) {
      return Mesh.parse(text);
    }
  }

  /** Scripts get the names and sizes, and the model's axes if the names do not imply them. */
  private static Map<String, String> variables(String stored) {
    if (!stored.contains("(")) {
      return Map.of(Mesh.VARIABLE, stored);
    }
    var mesh = Mesh.parse(stored);
    var modelAxes = String.join(",", mesh.modelAxes());
    return Map.of(Mesh.VARIABLE, mesh.toString(), Mesh.MODEL_AXES_VARIABLE, modelAxes);
  }

  /** Returns whether both texts are spellings of one mesh. Null stands for no mesh. */
  static boolean same(String one, String other) {
    return one != null
        && other != null
        && (spelling(one).equals(other) || spelling(one).equals(spelling(other)));
  }

  private static String spelling(String text) {
    try {
      return read(text).filledTo(Integer.MAX_VALUE).toString();
    } catch (IllegalArgumentException unreadable) {
      return text;
    }
  }

  /** Returns the changes of a resumed run without the keys that only repeat its mesh. */
  static Map<String, String> withoutRepeated(Map<String, String> changes, JobSpec run) {
    var remaining = new LinkedHashMap<>(changes);
    if (same(changes.get(KEY), run.worker().settings().get(Mesh.SETTING))) {
      remaining.remove(ENVIRONMENT + Mesh.VARIABLE, remaining.remove(KEY));
    }
    return remaining;
  }

  /** Returns the job of a line with the mesh of this run, if the line names that mesh. */
  static JobFile asIn(JobSpec run, JobFile line) {
    return asIn(run.worker().settings().get(Mesh.SETTING), line);
  }

  /** Returns the job of a line with this stored mesh, if the line names that mesh. */
  static JobFile asIn(String stored, JobFile line) {
    var worker = line.spec().worker();
    var own = worker.settings().get(Mesh.SETTING);
    if (!same(own, stored) || own.equals(stored)) {
      return line;
    }
    var settings = new HashMap<>(worker.settings());
    settings.put(Mesh.SETTING, stored);
    var environment = new HashMap<>(worker.environment());
    if (environment.containsKey(Mesh.VARIABLE)) {
      environment.remove(Mesh.MODEL_AXES_VARIABLE);
      environment.putAll(variables(stored));
    }
    var all = line.settings();
    return new JobFile(
        new Settings(
            line.spec()
                .with(
                    new JobSpec.WorkerSpec(
                        worker.managed(),
                        worker.command(),
                        environment,
                        settings,
                        worker.sharedBytesPerRank(),
                        worker.gpus(),
                        worker.store(),
                        worker.groups())),
            all.master(),
            all.agents(),
            all.elsewhere(),
            all.apart(),
            all.ranksPerAgent()),
        line.shipped());
  }
}
