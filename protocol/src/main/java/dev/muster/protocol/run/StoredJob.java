package dev.muster.protocol.run;

import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.job.Settings;
import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * The job in a run folder, also in one that an earlier version wrote. Version 0.1 named the
 * built-in trainer by paths of its JDK and installation, which may be gone; an empty command means
 * the built-in trainer of the installation that starts the job.
 */
public final class StoredJob {
  /** The variable that tells an elastic script with how many workers its run was started. */
  public static final String FIRST_WORLD_SIZE = "MUSTER_FIRST_WORLD_SIZE";

  private static final String COMMAND = "muster.worker.command";
  private static final String TRAINER = "dev.muster.trainer.Main";
  private static final String ARCHIVE = "-XX:SharedArchiveFile=";

  /** Any other word says that a user wrote the command. */
  private static final Set<String> FLAGS =
      Set.of(
          "--add-exports=java.base/jdk.internal.misc=ALL-UNNAMED",
          "--sun-misc-unsafe-memory-access=allow",
          "--enable-native-access=ALL-UNNAMED",
          "-XX:+UseSerialGC",
          "--add-modules=jdk.incubator.vector",
          "-Xmx512m",
          "-Xlog:aot=off,cds=off");

  private StoredJob() {}

  /** As the run was started. */
  public static Settings started(RunFolder run) throws JobSpecException {
    return read(List.of(run.job()), Map.of());
  }

  /** As it is in force, with changes. */
  public static Settings inForce(RunFolder run, Map<String, String> changes)
      throws JobSpecException {
    return read(run.settings(), changes);
  }

  /** From now on the run is of this size; a later master goes by it. */
  public static void resize(RunFolder run, int workers, int spares)
      throws IOException, JobSpecException {
    var former = inForce(run, Map.of());
    int min = former.job().minWorkers();
    boolean allNeeded = min == former.job().workers();
    var job =
        Map.of(
            "workers",
            workers,
            "min-workers",
            allNeeded ? workers : Math.min(min, workers),
            "spares",
            spares);
    var agents =
        Map.of(
            "count",
            former.agents(),
            "elsewhere",
            former.elsewhere(),
            "ranks",
            former.ranksPerAgent());
    writeSize(run, started(run).job(), job, agents);
  }

  /**
   * Overrides these keys of {@code muster.job} and {@code muster.agents} from now on.
   *
   * @param first the job as it was started, whose global batch an elastic script keeps
   */
  public static void writeSize(
      RunFolder run, JobSpec first, Map<String, ?> job, Map<String, ?> agents) throws IOException {
    var keys = new LinkedHashMap<String, Object>(Map.of("job", job, "agents", agents));
    if (first.worker().ownGroups()) {
      keys.put("worker", Map.of("environment", Map.of(FIRST_WORLD_SIZE, "" + first.workers())));
    }
    RunFiles.write(run.resized(), Map.of("muster", keys));
  }

  private static Settings read(List<Path> files, Map<String, String> changes)
      throws JobSpecException {
    var stored = JobSpecReader.read(files, changes);
    if (!namesShippedTrainer(stored.job().worker().command())) {
      return stored;
    }
    var mended = new LinkedHashMap<>(changes);
    mended.put(COMMAND, "[]");
    return JobSpecReader.read(files, mended);
  }

  /** {@code …/bin/java FLAGS -cp PATH dev.muster.trainer.Main}. */
  static boolean namesShippedTrainer(List<String> command) {
    int size = command.size();
    return size >= 4
        && command.getLast().equals(TRAINER)
        && command.get(size - 3).equals("-cp")
        && command.getFirst().endsWith("/bin/java")
        && command.subList(1, size - 3).stream()
            .allMatch(word -> FLAGS.contains(word) || word.startsWith(ARCHIVE));
  }
}
