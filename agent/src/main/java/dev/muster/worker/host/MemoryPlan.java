package dev.muster.worker.host;

import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.TrainingChecks.SpikeRule;
import java.util.Locale;
import java.util.Optional;

/**
 * How many copies of its state a node keeps in shared memory; pure. The spare is given up first,
 * and the plan is then made again with the memory that this has freed.
 *
 * @param stateBytes the size of one copy, summed over the ranks that have no buffers yet
 * @param wanted copies
 * @param memoryBytes that the host and the cgroup can spare while the ranks are at their peak
 * @param sharedBytes free in the file system of shared memory, beyond the {@link LoaderRoom}
 */
record MemoryPlan(long stateBytes, int wanted, long memoryBytes, long sharedBytes) {
  static final int COPIES_MAX = 2;

  /**
   * One copy will do if it is overwritten rarely and briefly, replicas and checkpoints cover that
   * moment, and no check rolls back beyond the newest snapshot. A GPU's copy lasts into the next
   * step.
   */
  static int wanted(JobSpec job, boolean hasReplicas, boolean onGpu) {
    var saving = job.checkpoint();
    boolean rarely =
        saving.memoryEvery() == JobSpec.Checkpoint.AUTO
            && saving.persistNs() == JobSpec.Checkpoint.AUTO;
    boolean rollsFarBack =
        job.checks().recomputeEvery() > 0 || job.checks().lossSpike() == SpikeRule.BACK;
    return hasReplicas && !onGpu && rarely && !rollsFarBack ? 1 : COPIES_MAX;
  }

  /** Returns the plan of a node that had allocated one copy when its room was measured. */
  MemoryPlan withOne() {
    return new MemoryPlan(
        stateBytes,
        wanted,
        stateBytes + Math.max(0, memoryBytes),
        stateBytes + Math.max(0, sharedBytes));
  }

  /** Returns 0 if snapshots go to disk. */
  int copies() {
    return fitting(Math.min(memoryBytes, sharedBytes));
  }

  /** Returns how many fit on a disk that keeps room for one save of the script. */
  int copiesOnDisk(long usableBytes) {
    return fitting(usableBytes - stateBytes);
  }

  /** A spare takes nothing of the file system. */
  boolean givesUpSpare() {
    return fitting(memoryBytes) < fitting(sharedBytes);
  }

  private int fitting(long bytes) {
    return Math.clamp(bytes / stateBytes, 0, wanted);
  }

  String figures() {
    return "snapshots need %s, and %s are available"
        .formatted(size(wanted * stateBytes), size(Math.min(memoryBytes, sharedBytes)));
  }

  /** Returns the line for the user, if copies are given up. */
  Optional<String> notice() {
    if (copies() == wanted) {
      return Optional.empty();
    }
    String outcome =
        copies() == 0
            ? "snapshots go to disk, which is slower"
            : "it gives up the second copy of the state, so a failure during a snapshot can roll"
                + " back to a checkpoint";
    String line =
        givesUpSpare()
            ? "the node is short of memory (%s): %s; raise the memory limit"
            : "the node's shared memory is too small (%s beside the script's loader workers): %s;"
                + " enlarge /dev/shm (--shm-size)";
    return Optional.of(line.formatted(figures(), outcome));
  }

  static String size(long bytes) {
    return String.format(Locale.ROOT, "%,d MB", Math.max(0, bytes) / 1_000_000);
  }
}
