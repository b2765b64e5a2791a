package dev.muster.master.job.resume;

import dev.muster.protocol.RunId;
import dev.muster.protocol.local.RestoreProblem;
import java.util.List;

/**
 * Chooses the state from which training continues, at every start and at every recovery level.
 * Saved state is the user's work, so the rule never goes from saved state to step 0.
 *
 * <pre>
 *   nothing was ever saved                            step 0
 *   several sound states                              the newest, also if it is the script's own
 *   a load has failed once                            the same state again
 *   it has failed again, or cannot be read            the next older state
 *   loads keep failing for a cause outside the state  refuse
 *   the storage does not answer, and memory is empty  refuse
 *   states exist, and none loads or fits              a checkpoint that the script saved, or refuse
 *   the user has set the script's checkpoints back    refuse, and name the command that rewinds
 * </pre>
 */
public final class ResumeRule {
  /** A state gets this many loads before an older one is tried. */
  static final int LOADS = 2;

  /** An older state would meet the same outage, so the newest one gets further loads. */
  static final int LOADS_IN_OUTAGE = 4;

  /** Each load restarts all ranks. An error that this many states have raised is the script's. */
  static final int STATES_LOADED = 3;

  private static final String KEPT =
      "The run stops instead of starting from step 0, and all saved state is kept. ";
  private static final String START_OVER = " and repeat the command, or start over with ";

  /**
   * A snapshot or a checkpoint of Muster.
   *
   * @param failures the failed loads in this start of the run, oldest first; each has a {@link
   *     RestoreProblem}'s tag
   */
  public record State(long step, List<String> failures) {
    /** Returns a state that no rank has tried yet. */
    public static State untried(long step) {
      return new State(step, List.of());
    }

    private long count(RestoreProblem problem) {
      return failures.stream().filter(problem::isIn).count();
    }

    /** A storage that does not answer says nothing about the state. */
    private boolean isUnreadable() {
      return failures.stream()
          .anyMatch(
              each -> RestoreProblem.UNREADABLE.isIn(each) && !RestoreProblem.OUTAGE.isIn(each));
    }
  }

  /**
   * The checkpoint from which the script would resume by itself.
   *
   * @param step 0 if the script has no checkpoint
   * @param firstStep the step of the checkpoint with which the run began; 0 if there is none, or if
   *     it is unknown
   * @param savedSteps the newest step of each series of files that the script had saved when the
   *     run last ended; empty if a set-back does not count
   */
  public record Own(long step, long firstStep, List<Long> savedSteps) {
    public static final Own NONE = at(0);

    /** Returns a checkpoint of which only the step is known. */
    public static Own at(long step) {
      return new Own(step, 0, List.of());
    }

    /** To go back to the checkpoint with which the run began is to start over. */
    boolean canReplace(long stateStep) {
      return step > 0 && (step != firstStep || step > stateStep);
    }

    /** A script resumes from its first checkpoint or the newest of a series, unless set back. */
    private long formerStep() {
      return step == firstStep || savedSteps.contains(step)
          ? step
          : savedSteps.stream().reduce(step, Math::max);
    }
  }

  /** What the rule has decided. */
  public sealed interface Decision {
    /** Load the state at this index. */
    record FromState(int index) implements Decision {}

    /** The script loads its checkpoint, as under torchrun. The reason follows "because". */
    record FromOwnCheckpoint(String reason) implements Decision {}

    /** Nothing was saved. */
    record FromStepZero() implements Decision {}

    /** End the run. The two texts stand around the command that rewinds the run to step 0. */
    record Refuse(String opening, String closing) implements Decision {
      /** Returns the whole reason, which has the tag {@code REFUSED} or {@code WENT_BACK}. */
      public String reason(RunId run) {
        return opening + "`muster checkpoints rewind " + run + " --to 0`" + closing;
      }
    }
  }

  private ResumeRule() {}

  /**
   * Applies the rule.
   *
   * @param states the newest first, and among equals the nearest
   * @param storageProblem why the storage could not be listed; empty if it could
   */
  public static Decision decide(List<State> states, Own own, String storageProblem) {
    int loaded = 0;
    for (int index = 0; index < states.size() && loaded < STATES_LOADED; index++) {
      var state = states.get(index);
      if (state.count(RestoreProblem.MISMATCH) > 0) {
        break; // an older state would not fit either
      } else if (state.count(RestoreProblem.OUTAGE) >= LOADS_IN_OUTAGE) {
        return refuse(state, "Remove the cause");
      } else if (state.count(RestoreProblem.RAISED) >= LOADS) {
        loaded++;
      } else if (!state.isUnreadable()) {
        return newerOf(index, state, own);
      }
    }
    return withoutSoundState(states, own, storageProblem);
  }

  private static Decision newerOf(int index, State state, Own own) {
    if (own.step() > state.step()) {
      return new Decision.FromOwnCheckpoint("the script's own checkpoint is newer");
    }
    if (0 < own.step() && own.step() < Math.min(own.formerStep(), state.step())) {
      return new Decision.Refuse(
          RestoreProblem.WENT_BACK.tagged(
              ("the script's own checkpoints were set back from step %d to step %d, but Muster has"
                   + " saved step %d, which is kept. To go back to the script's checkpoint, run ")
                  .formatted(own.formerStep(), own.step(), state.step())),
          " and repeat the command. To continue from step %d, add --accept-changes"
              .formatted(state.step()));
    }
    return new Decision.FromState(index);
  }

  private static Decision withoutSoundState(List<State> states, Own own, String storageProblem) {
    if (!storageProblem.isEmpty()) { // the storage may have a newer state than the script's own
      String cause = "the checkpoints cannot be listed: " + storageProblem;
      return refuse(cause, "Restore access to the storage");
    }
    if (states.isEmpty()) {
      return own.step() > 0 ? new Decision.FromOwnCheckpoint("") : new Decision.FromStepZero();
    }
    var newest = states.getFirst();
    if (own.canReplace(newest.step())) {
      return new Decision.FromOwnCheckpoint(RestoreProblem.untagged(newest.failures().getLast()));
    }
    return refuse(
        newest,
        newest.isUnreadable()
            ? "`muster checkpoints verify --deep` names damaged files. Repair the storage"
            : "Undo the change to the script, its arguments or its libraries");
  }

  private static Decision refuse(State state, String remedy) {
    String cause = RestoreProblem.untagged(state.failures().getLast());
    return refuse(
        "training cannot resume from step %d, because %s".formatted(state.step(), cause), remedy);
  }

  private static Decision refuse(String cause, String remedy) {
    return new Decision.Refuse(
        RestoreProblem.REFUSED.tagged(cause + ". " + KEPT + remedy + START_OVER), "");
  }
}
