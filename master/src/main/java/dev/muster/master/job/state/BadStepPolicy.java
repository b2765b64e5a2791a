package dev.muster.master.job.state;

import dev.muster.protocol.SkippedBatches;
import dev.muster.protocol.job.LossRule;
import dev.muster.protocol.job.TrainingChecks.SpikeRule;
import dev.muster.protocol.message.ToMaster.Anomaly;
import dev.muster.protocol.message.ToMaster.LossNotFinite;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.LongFunction;

/**
 * Decides what becomes of a job whose loss is NaN, infinite or spikes, or whose loader fails, and
 * which batches it leaves out. Pure.
 *
 * <p>One step whose loss is no number may be the data's, or that of a loss scaler that looks for
 * its range; a state that is lost does not come back. PaLM went back about 100 steps and left out
 * the data that led there (Chowdhery et al., 2022, section 5.1): the same data did no harm to
 * another state.
 *
 * <p>Ranks do not commit a spike, so little has to be undone at first: the update before it. The
 * batches that are left out depend on the spike's step alone, not on which state was saved, so
 * every run ends with the same parameters. Each further spike nearby doubles their number.
 */
public final class BadStepPolicy {
  /** In a row, before anything is done about it. */
  static final int PATIENCE = 8;

  static final int TRIES = 3;
  private static final long BACK = 100;
  private static final int SPIKE_TRIES = 8;
  private static final long FIRST_SKIPPED = 8;

  /** A spike within so many steps of the last one shows that its remedy has not helped. */
  private static final long NEAR = 32;

  /** What is done. */
  public sealed interface Decision {
    /** Training goes on. */
    record GoOn() implements Decision {}

    /** The job fails. */
    record Stop(String reason) implements Decision {}

    /**
     * Training goes back.
     *
     * @param limit newest step that it may go on from
     */
    record Back(long limit, String reason) implements Decision {}

    /** The next group continues from the committed step, without a batch. */
    record Regroup(String reason) implements Decision {}
  }

  /** The batches of the steps after {@code after}, up to {@code last}. */
  public record Gap(long after, long last) {
    /** Returns their number. */
    public long count() {
      return last - after;
    }
  }

  private LossNotFinite newest; // null: nothing was told
  private long total;
  private int tries;
  private Gap pending; // for the next group; null if there is none
  private Gap lastGap; // of the newest spike; null before the first
  private long furthestSkipped;
  private int spikeTries;
  private int badBatches;

  /** What people are told of it; empty: they know. */
  public Optional<String> told(LossNotFinite message) {
    final boolean first = newest == null || newest.steps() == 0;
    newest = message;
    total = Math.max(total, message.total());
    if (message.steps() == 0) {
      return Optional.of(
          "the loss is finite again at step %d; it was not finite in %d steps"
              .formatted(message.step(), message.total()));
    }
    if (message.steps() == PATIENCE) {
      return Optional.of(
          "the loss is %s in all steps since %d: the model has probably diverged"
              .formatted(message.loss(), message.since()));
    }
    return first
        ? Optional.of("the loss is %s at step %d".formatted(message.loss(), message.step()))
        : Optional.empty();
  }

  /**
   * What is done about the newest message.
   *
   * @param saved newest state that was saved up to a step
   */
  public Decision decide(LossRule rule, LongFunction<OptionalLong> saved) {
    if (rule == LossRule.GO_ON || newest.steps() < PATIENCE) {
      return new Decision.GoOn();
    }
    var why = "the loss is %s since step %d".formatted(newest.loss(), newest.since());
    if (rule == LossRule.STOP) {
      return new Decision.Stop(why + ", and muster.job.loss-not-finite is stop");
    }
    if (tries == TRIES) {
      return new Decision.Stop(why + ", after training rolled back %d times".formatted(tries));
    }
    long before = newest.since() - 2; // the update after that may have done it
    var limit =
        saved.apply(newest.since() - BACK).isPresent()
            ? newest.since() - BACK
            : saved.apply(before).orElse(-1);
    if (limit <= 0) {
      return new Decision.Stop(why + ", and no earlier saved state is left to roll back to");
    }
    tries++;
    return new Decision.Back(limit, why);
  }

  /**
   * Decides about a loss spike.
   *
   * @param canSkip whether the job's batches follow from the step, so that some can be left out
   * @param saved newest state that was saved up to a step
   */
  public Decision spiked(
      Anomaly spike, SpikeRule rule, boolean canSkip, LongFunction<OptionalLong> saved) {
    long step = spike.step();
    var why = "the loss spikes at step " + step;
    if (rule == SpikeRule.STOP) {
      return new Decision.Stop(why + ", and --on-loss-spike is stop");
    }
    if (rule != SpikeRule.BACK || spike.evidence().containsKey("committed")) {
      return new Decision.GoOn();
    }
    if (!canSkip) {
      return new Decision.Stop(
          why + ", and leased data cannot be skipped; use --on-loss-spike skip");
    }
    spikeTries = lastGap != null && step <= furthestSkipped + NEAR ? spikeTries + 1 : 0;
    if (spikeTries >= SPIKE_TRIES) {
      lastGap = null; // a run that is resumed gets its tries again
      return new Decision.Stop(
          "%s, although training rolled back %d times and skipped ever more batches; check the data"
                  .formatted(why, SPIKE_TRIES)
              + " and the learning rate");
    }
    pending = lastGap = new Gap(lastKept(step, saved), step - 1 + (FIRST_SKIPPED << spikeTries));
    furthestSkipped = Math.max(furthestSkipped, pending.last());
    return new Decision.Back(pending.after(), why);
  }

  /** The newest step whose update stays. */
  private long lastKept(long spike, LongFunction<OptionalLong> saved) {
    // Scripts that cannot leave out batches pass over a gap with steps that have no update.
    if (spikeTries > 0 && (spike - 1 == lastGap.after() || spike - 1 == lastGap.last())) {
      return spike - 1; // no update came in between, so the bad data goes on
    }
    boolean unstable = spikeTries > 1 && saved.apply(spike - BACK).isPresent();
    return Math.max(0, spike - (unstable ? BACK : 2));
  }

  /**
   * Decides about a batch that a rank could not load.
   *
   * @param budget how many such batches the whole job may skip
   */
  public Decision failedToLoad(Anomaly batch, int budget) {
    if (badBatches >= budget) {
      return new Decision.Stop(
          "%s. --max-bad-batches %d allows no further bad batch; repair the data and resume"
              .formatted(batch.text(), budget));
    }
    badBatches++;
    pending = new Gap(batch.step() - 1, batch.step());
    return new Decision.Regroup("the batch of step %d is skipped".formatted(batch.step()));
  }

  /** Returns the batches that the next group is to leave out for a spike or a bad batch. */
  public Optional<Gap> pending() {
    return Optional.ofNullable(pending);
  }

  /**
   * A group begins: what it will tell is its own.
   *
   * @param steps as the former group has left them
   * @param goesBack whether saved states were given up for a loss
   * @return all batches that are left out from now on
   */
  public SkippedBatches formed(StepProgress steps, long startStep, boolean goesBack) {
    var gap = pending != null ? pending : new Gap(0, goesBack ? steps.committed() : 0);
    newest = null;
    pending = null;
    long after = Math.max(gap.after(), startStep);
    return after < gap.last() ? steps.skipped().back(after, gap.last()) : steps.skipped();
  }

  /** For the last words of a job; empty: nothing was wrong. */
  public String summary() {
    if (newest != null && newest.steps() > 0) {
      return "; the loss is %s since step %d: the model has probably diverged"
          .formatted(newest.loss(), newest.since());
    }
    return total == 0 ? "" : "; the loss was not finite in %d steps".formatted(total);
  }
}
