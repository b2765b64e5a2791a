package dev.muster.master.job.resume;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.checkpoint.CheckpointLedger.Choice;
import dev.muster.master.checkpoint.CheckpointLedger.Point;
import dev.muster.master.job.resume.ResumeRule.Decision;
import dev.muster.master.job.resume.ResumeRule.Own;
import dev.muster.master.job.resume.ResumeRule.State;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.local.RestoreProblem;
import dev.muster.protocol.message.ToAgent.Medium;
import dev.muster.protocol.message.ToMaster.Snapshot;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Predicate;

/**
 * Applies the {@link ResumeRule} to the saved states of the ledger, at every recovery level. It
 * remembers the loads that have failed since training last began.
 */
public final class StateChoice {
  private final CheckpointLedger ledger;
  private final SortedMap<Point, List<String>> failures = new TreeMap<>(Comparator.reverseOrder());
  private Choice loading; // the state that the newest group loads; null: no saved state
  private List<Point> storedBefore = List.of(); // the checkpoints when the newest group formed

  /** Creates the choice for the groups of one job. */
  public StateChoice(CheckpointLedger ledger) {
    this.ledger = ledger;
  }

  /**
   * Returns the saved state that the next load gets.
   *
   * @param enough whether these snapshots of one step are all that the group needs
   */
  public Optional<Choice> next(Predicate<SortedMap<NodeId, List<Snapshot>>> enough) {
    return ledger
        .newest(enough)
        .filter(newest ->
            decide(State.untried(newest.point().step()), Own.NONE, "")
                instanceof Decision.FromState);
  }

  /**
   * A group is formed.
   *
   * @param saved the state that the group loads; null: no saved state, or its ranks will ask for
   *     one
   */
  public void formed(Choice saved) {
    loading = saved;
    storedBefore = ledger.stored();
  }

  void loads(Choice saved) {
    loading = saved;
  }

  /** Returns the saved state that the newest group loads. */
  public Optional<Choice> loading() {
    return Optional.ofNullable(loading);
  }

  /**
   * A checkpoint that has been committed since the group was formed may be newer than a listing.
   */
  List<Point> storedBefore() {
    return storedBefore;
  }

  /**
   * The state has not loaded. Returns whether the rule has given it up, so that {@link #decide}
   * says what follows. A snapshot that is merely gone is lost, as with its host.
   *
   * @param node the node whose memory could not be read
   */
  public boolean failed(Choice saved, NodeId node, String problem) {
    boolean wasRead = LoadReport.isOfScript(problem) || RestoreProblem.MISMATCH.isIn(problem);
    boolean memory = saved.from() == Medium.MEMORY;
    if (!wasRead) {
      var holder = new Choice(saved.from(), saved.point(), memory ? List.of(node) : List.of());
      if (!ledger.unreadable(holder) && memory) { // a copy from another host did not help
        ledger.unreadable(new Choice(Medium.MEMORY, saved.point(), holders(saved)));
      }
      boolean isLost = memory && failures.isEmpty() && !RestoreProblem.DAMAGED.isIn(problem);
      if (isLost || !RestoreProblem.UNREADABLE.isIn(problem)) {
        return false;
      }
    }
    // A damaged snapshot says nothing about the other copies of its step, so it counts separately.
    var point =
        memory && !wasRead ? new Point(saved.point().step(), Generation.NONE) : saved.point();
    failures.computeIfAbsent(point, _ -> new ArrayList<>()).add(problem);
    boolean isGivenUp = !triesAgain(point);
    if (isGivenUp && wasRead) {
      ledger.unreadable(new Choice(Medium.STORAGE, saved.point(), holders(saved)));
    }
    return isGivenUp;
  }

  private List<NodeId> holders(Choice saved) {
    return List.copyOf(ledger.holders(saved.point()).keySet());
  }

  /** The manifest of this step cannot be read, so the generation that saved it is unknown. */
  void damaged(long step) {
    var problem = RestoreProblem.UNREADABLE.tagged("its manifest is damaged");
    failures.put(new Point(step, Generation.NONE), new ArrayList<>(List.of(problem)));
  }

  private boolean triesAgain(Point point) {
    var state = new State(point.step(), failures.get(point));
    return ResumeRule.decide(List.of(state), Own.NONE, "") instanceof Decision.FromState;
  }

  /**
   * Applies the rule to the states that it has given up, and to one more.
   *
   * @param further null if no further state exists
   */
  Decision decide(State further, Own own, String storageProblem) {
    var states = new ArrayList<State>();
    failures.forEach((point, failed) -> {
      if (!triesAgain(point)) {
        states.add(new State(point.step(), failed));
      }
    });
    if (further != null) {
      states.add(further);
    }
    return ResumeRule.decide(states, own, storageProblem);
  }

  /**
   * Returns what follows a load that has been given up.
   *
   * @param hasOlder whether a further state exists
   * @param problem the problem of that load, which tells whether the script has a checkpoint of its
   *     own
   */
  public Decision afterFailure(boolean hasOlder, String problem) {
    var own = Own.at(RestoreProblem.HAS_OWN.isIn(problem) ? 1 : 0);
    // The ranks of the next group report the two steps, which are compared then.
    return decide(hasOlder ? State.untried(Long.MAX_VALUE) : null, own, "");
  }

  /** Returns why a group that has no state must not begin at step 0; empty if it may. */
  public Optional<Decision.Refuse> refusalOfStepZero() {
    return decide(null, Own.NONE, "") instanceof Decision.Refuse refusal
        ? Optional.of(refusal)
        : Optional.empty();
  }

  /** Returns the step of the newest state that has failed, or 0. */
  public long newestFailedStep() {
    return failures.isEmpty() ? 0 : failures.firstKey().step();
  }

  /** Training has begun, or will begin without a saved state. */
  public void settled() {
    failures.clear();
  }

  /** The run ends. Its user may repair the cause, so the next start tries every state again. */
  public void forget() {
    ledger.forgetUnreadable();
    failures.clear();
  }
}
