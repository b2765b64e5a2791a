package dev.muster.cli;

import dev.muster.cli.process.NodeProcesses;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.run.AgentFile;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.StoredJob;
import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** A run goes on with another number of ranks; all else of its job stays. */
final class Resizing {
  private static final String WORKERS = "muster.job.workers";
  private static final String MIN_WORKERS = "muster.job.min-workers";
  private static final String RANKS_PER_AGENT = "muster.agents.ranks";
  private static final List<String> SIZE =
      List.of(
          WORKERS,
          MIN_WORKERS,
          "muster.job.spares",
          "muster.agents.count",
          "muster.agents.elsewhere",
          RANKS_PER_AGENT);

  private Resizing() {}

  /**
   * The job of the run with these changes.
   *
   * @param changes keys of the configuration; none to go on as before
   * @throws UserError one of them cannot change
   */
  static JobFile job(RunFolder run, Map<String, String> changes) {
    requireSameJob(run, changes);
    var all = completed(changes, JobFile.read(run, Map.of()).spec());
    all.keySet().retainAll(SIZE);
    return JobFile.read(run, all);
  }

  /** Returns the changes of a job with those that follow from its new world size. */
  static Map<String, String> completed(Map<String, String> changes, JobSpec former) {
    var all = new LinkedHashMap<>(changes);
    if (changes.containsKey(WORKERS) && former.minWorkers() == former.workers()) {
      all.putIfAbsent(MIN_WORKERS, changes.get(WORKERS)); // all were needed, and still are
    }
    if (changes.containsKey(WORKERS)) {
      all.putIfAbsent(RANKS_PER_AGENT, "0"); // the former number was for as many as there were
    }
    return all;
  }

  /** The line that started the run may be repeated: only another value is a change. */
  private static void requireSameJob(RunFolder run, Map<String, String> changes) {
    var stored = JobFile.read(run, Map.of());
    MeshSetting.withoutRepeated(changes, stored.spec())
        .forEach((key, value) -> {
          if (!SIZE.contains(key) && !keeps(run, stored, key, value)) {
            throw UserError.usage(
                "cannot change a resumed run's job: key=%s file=%s value=%s; with --resume only"
                        .formatted(key, run.job(), value)
                    + " the numbers of nodes, ranks and spares may differ");
          }
        });
  }

  private static boolean keeps(RunFolder run, JobFile stored, String key, String value) {
    try {
      return StoredJob.inForce(run, Map.of(key, value)).equals(stored.settings());
    } catch (JobSpecException contradictsTheRest) {
      return false;
    }
  }

  /** Returns whether a line with {@code --config} describes this run, apart from its size. */
  static boolean describes(JobFile line, RunFolder run) {
    var started = JobFile.started(run);
    var size = started.spec();
    var job = MeshSetting.asIn(size, line).withKeepLastOf(size).spec();
    return job.resized(size.workers(), size.minWorkers(), size.spares()).equals(size)
        && line.settings().master().equals(started.settings().master());
  }

  /**
   * Makes it the job of the run; the next master goes by it.
   *
   * @throws UserError agents of the former size live
   */
  static void write(RunFolder run, JobFile job) throws IOException {
    var living = NodeProcesses.livingAgents(run).stream().map(AgentFile::node).toList();
    if (!living.isEmpty()) {
      throw UserError.usage(
          "the run's agents are still running with their previous number of slots:"
              + " nodes="
              + living
              + "; without a master they exit when their lease expires, try again then");
    }
    var spec = job.spec();
    var size =
        Map.of(
            "workers", spec.workers(), "min-workers", spec.minWorkers(), "spares", spec.spares());
    var settings = job.settings();
    var agents =
        Map.of(
            "count",
            settings.agents(),
            "elsewhere",
            settings.elsewhere(),
            "ranks",
            settings.ranksPerAgent());
    StoredJob.writeSize(run, JobFile.started(run).spec(), size, agents);
  }
}
