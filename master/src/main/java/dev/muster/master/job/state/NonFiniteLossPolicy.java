package dev.muster.master.job.state;

import dev.muster.protocol.job.LossRule;
import dev.muster.protocol.message.ToMaster.LossNotFinite;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.function.LongFunction;

/**
 * What becomes of a job whose loss is NaN or infinite. One such step may be the data's, or that of
 * a loss scaler that looks for its range; a state that is lost does not come back. PaLM went back
 * about 100 steps and left out the data that led there (Chowdhery et al., 2022, section 5.1): the
 * same data did no harm to another state. Pure.
 */
public final class NonFiniteLossPolicy {
  /** In a row, before anything is done about it. */
  static final int PATIENCE = 8;

  static final int TRIES = 3;
  private static final long BACK = 100;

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
  }

  private LossNotFinite newest; // null: nothing was told
  private long total;
  private int tries;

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

  /** A group begins: what it will tell is its own. */
  public void formed() {
    newest = null;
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
