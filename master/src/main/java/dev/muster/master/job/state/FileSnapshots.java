package dev.muster.master.job.state;

import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.stream.Collectors;

/**
 * Whether the job's snapshots are the files of a framework's own save, and what follows from that.
 * The workers of such a job hold no state that outlives their group.
 *
 * @param used false for every other job
 * @param durable whether Muster times the snapshots and writes them to storage
 * @param worldSizes the world sizes that can load the files, or at which a job's data can continue;
 *     empty: any
 * @param reason why no other size works; follows "because"
 */
public record FileSnapshots(
    boolean used, boolean durable, List<Integer> worldSizes, String reason) {
  static final FileSnapshots NONE = new FileSnapshots(false, false, List.of(), "");

  static final String RESTRICTED = "the script resumes only at a world size of ";

  FileSnapshots after(ToMaster.SavesFiles report) {
    return report.worldSizes() == null
        ? new FileSnapshots(true, report.durable(), worldSizes, reason)
        : new FileSnapshots(
            true, report.durable(), List.copyOf(report.worldSizes()), report.reason());
  }

  /** Returns the largest world size with at most so many ranks; 0 if there is none. */
  public int atMost(int ranks) {
    return worldSizes.isEmpty()
        ? ranks
        : worldSizes.stream().filter(size -> size <= ranks).reduce(0, Math::max);
  }

  /** Returns whether a job may have one of the world sizes. */
  public boolean fits(JobSpec job) {
    return atMost(job.workers()) >= job.minWorkers();
  }

  FileSnapshots unrestricted() {
    return new FileSnapshots(used, durable, List.of(), "");
  }

  /** Says which world sizes can resume, and why. */
  public String restriction() {
    return RESTRICTED
        + "%s, because %s"
            .formatted(
                worldSizes.stream().map(String::valueOf).collect(Collectors.joining(" or ")),
                reason);
  }
}
