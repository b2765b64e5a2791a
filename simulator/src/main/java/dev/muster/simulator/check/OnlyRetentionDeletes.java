package dev.muster.simulator.check;

import dev.muster.protocol.job.JobSpec;
import dev.muster.simulator.checkpoint.SharedStorage.Checkpoint;
import java.util.List;

/**
 * A checkpoint disappears only if as many successors stay as the user has asked for, one of which
 * is intact, and if its step is not kept permanently.
 */
final class OnlyRetentionDeletes extends Invariant {
  private final JobSpec.Checkpoint settings;

  OnlyRetentionDeletes(JobSpec.Checkpoint settings) {
    this.settings = settings;
  }

  @Override
  public void deleted(long nowNs, Checkpoint gone, List<Checkpoint> left) {
    var successors =
        left.stream()
            .filter(other -> other.step() > gone.step() && other.generation() >= gone.generation())
            .toList();
    boolean staysForGood = settings.keepEvery() > 0 && gone.step() % settings.keepEvery() == 0;
    if (staysForGood
        || successors.size() < settings.retained()
        || successors.stream().allMatch(Checkpoint::damaged)) {
      violated(
          nowNs,
          "a checkpoint has disappeared: step=%d generation=%d successors=%s"
              .formatted(
                  gone.step(),
                  gone.generation(),
                  successors.stream().map(Checkpoint::step).toList()));
    }
  }
}
