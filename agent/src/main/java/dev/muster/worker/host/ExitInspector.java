package dev.muster.worker.host;

import dev.muster.protocol.ExitEvidence;
import dev.muster.worker.process.MemoryCgroup;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** Collects the {@link ExitEvidence} when a worker of this host fails. Any thread. */
final class ExitInspector {
  /** One OOM kill ends several ranks, and the victim's exit need not be the first that is seen. */
  private static final long SAME_INCIDENT_NS = 5_000_000_000L;

  /** The note of {@code muster_attempts.note_resumable}. */
  private static final String RESUMABLE = "resumable";

  private final MemoryCgroup cgroup;
  private final Path notes;
  private long oomKills;
  private long roseNs;

  /** The ranks leave their notes in this folder, beside their agent's socket. */
  ExitInspector(MemoryCgroup cgroup, Path notes) {
    this.notes = notes;
    this.cgroup = cgroup;
    this.oomKills = cgroup.oomKills();
  }

  /** The current OOM kill count, which a worker's later evidence is compared with. */
  synchronized long oomKills(long nowNs) {
    long count = cgroup.oomKills();
    if (count > oomKills) {
      oomKills = count;
      roseNs = nowNs;
    }
    return count;
  }

  /**
   * The evidence for one failed worker.
   *
   * @param oomKillsAtLaunch what {@link #oomKills} returned before the worker started
   * @param logs folders of the ranks whose output may show progress; often only rank 0 prints
   */
  synchronized ExitEvidence inspect(long oomKillsAtLaunch, List<Path> logs, long nowNs) {
    long count = oomKills(nowNs);
    boolean outOfMemory = count > oomKillsAtLaunch && nowNs - roseNs < SAME_INCIDENT_NS;
    long printed =
        logs.stream()
            .flatMap(of -> Stream.of(of.resolve("stdout.log"), of.resolve("stderr.log")))
            .mapToLong(file -> PrintedProgress.in(LastWords.endOf(file)))
            .max()
            .orElse(-1);
    var limit = cgroup.limit();
    return new ExitEvidence(
        printed, outOfMemory, count, limit.bytes(), limit.cgroup(), resumable());
  }

  /** Whether a rank of this host has noted that a restart would resume from saved state. */
  boolean resumable() {
    return Files.exists(notes.resolve(RESUMABLE));
  }
}
