package dev.muster.master.job.group;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.checkpoint.CheckpointLedger.Choice;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.HostParts;
import dev.muster.master.job.saving.StorageMap;
import dev.muster.master.job.state.AnomalyPolicy;
import dev.muster.master.job.state.BadStepPolicy;
import dev.muster.master.job.state.HeldShards;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Recoveries;
import dev.muster.master.job.state.SavePacing;
import dev.muster.master.job.state.StepProgress;
import dev.muster.master.job.state.TaintedWorkers;
import dev.muster.master.rank.RankPlan;
import dev.muster.protocol.Group;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.SkippedBatches;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.local.RestoreProblem;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.Recovery;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.TreeMap;

/**
 * Makes a group of the workers that were chosen: at which rank, and whose state they go on from.
 */
public final class GroupFormation {
  private final JobState state;
  private final StepProgress steps;
  private final Fleet fleet;
  private final CheckpointLedger ledger;
  private final StorageMap storages;
  private final HeldShards parts;
  private final SavePacing saves;
  private final BadStepPolicy losses;
  private final Recoveries recoveries;
  private final LayoutChoice layouts;
  private final MeshSeating seating;
  private final TaintedWorkers tainted;
  private final AnomalyPolicy anomalies;
  private StartChoice.Start start; // of the current group

  /**
   * Creates the formation stage for the groups of one job.
   *
   * @param ledger knows the saved states, which no worker needs to hold
   * @param parts knows which parts of a sharded state the members hold
   * @param saves how often members are to save
   * @param layouts that groups may have
   * @param anomalies knows which checks are turned off
   */
  public GroupFormation(
      JobState state,
      StepProgress steps,
      Fleet fleet,
      CheckpointLedger ledger,
      StorageMap storages,
      HeldShards parts,
      SavePacing saves,
      BadStepPolicy losses,
      Recoveries recoveries,
      LayoutChoice layouts,
      MeshSeating seating,
      TaintedWorkers tainted,
      AnomalyPolicy anomalies) {
    this.state = state;
    this.steps = steps;
    this.fleet = fleet;
    this.ledger = ledger;
    this.storages = storages;
    this.parts = parts;
    this.saves = saves;
    this.losses = losses;
    this.recoveries = recoveries;
    this.layouts = layouts;
    this.seating = seating;
    this.tainted = tainted;
    this.anomalies = anomalies;
  }

  /** The order that makes the current group. */
  ToAgent.Form order() {
    return start.order();
  }

  /** What {@code node} has to fetch before its members can restore. */
  Optional<ToAgent.Fetch> fetch(NodeId node) {
    return Optional.ofNullable(start.fetches().get(node));
  }

  /** What it goes on from could not be read: what is in that node's memory is taken for lost. */
  void unreadable(NodeId node) {
    var saved = start.saved();
    if (saved == null) {
      parts.forget();
    } else {
      boolean memory = saved.from() == ToAgent.Medium.MEMORY;
      ledger.unreadable(
          new Choice(saved.from(), saved.point(), memory ? List.of(node) : List.of()));
    }
  }

  /**
   * Why the job has to end after a failed restore; empty: the next group tries an older state. An
   * end keeps the checkpoints, which a group that starts before them would replace.
   */
  Optional<String> deadEnd(String problem) {
    Optional<String> why = Optional.empty();
    if (RestoreProblem.MISMATCH.isIn(problem)) {
      why =
          Optional.of(
              "The saved state does not fit the program, so the run stops and its checkpoints are"
                  + " kept. Undo the change to the program and resume, or start a new run");
    } else if (RestoreProblem.UNREADABLE.isIn(problem) && ledger.storageUnreadable()) {
      why =
          Optional.of(
              "No checkpoint can be read, so the run stops instead of starting from step 0. Repair"
                  + " the storage and resume, or start a new run");
    }
    why.ifPresent(_ -> ledger.forgetUnreadable());
    return why;
  }

  /**
   * Forms the next group, which is then the newest.
   *
   * @param workers as they were chosen: survivors first, or by rank if the job has a mesh
   */
  void form(List<WorkerId> workers, String reason, Effects<JobEvent> fx) {
    var former = state.group();
    var survivors = new ArrayList<WorkerId>(workers.size());
    var newcomers = new ArrayList<WorkerId>();
    int next = 0;
    for (var worker : workers) {
      int rank = former.rankOf(worker, next);
      next = rank < 0 ? next : rank + 1;
      (rank < 0 ? newcomers : survivors).add(worker);
    }
    var seated =
        former.isEmpty()
            ? HostParts.together(newcomers, node -> fleet.node(node).machine())
            : newcomers;
    List<Member> members =
        seating.applies(workers.size())
            ? seating.take(workers)
            : RankPlan.replace(former, survivors, seated, workers.size());
    if (layouts.differ(former.worldSize(), workers.size())) {
      parts.exchanged();
    }
    state.regroup(former.followedBy(state.highest().next(), members));
    saves.formed();
    storages.chooseKeepers(state.group());
    start = new StartChoice(state, fleet, ledger, storages, parts, tainted).choose(saves.every());
    start = start.checking(anomalies.changedChecks());
    final long startStep = start.order().startStep();
    boolean back = ledger.goesBack();
    steps.skip(losses.formed(steps, startStep, back && !state.spec().data().leased()));
    start = start.without(steps.skipped());
    final boolean discards = ledger.discards();
    ledger.begins(state.highest(), startStep);
    long lost = Math.max(0, steps.committed() - startStep);
    final long reached = steps.committed();
    steps.goOnFrom(startStep);
    noteFormed(reason, steps.asWhole() ? Recovery.UNKNOWN : lost, back, discards, fx);
    seating.formed(former, fx);
    if (recoveries.underWay()) {
      recoveries.formed(
          lost > 0 ? Recovery.Kind.RESTART : kind(former, survivors, newcomers), reached, lost);
    }
  }

  /**
   * A script that is restarted as a whole has chosen its step. Returns whether that is before the
   * group's start, whose state is then given up.
   */
  boolean continuesAfter(long step) {
    if (step >= steps.start()) {
      return false;
    }
    ledger.begins(state.highest(), step);
    steps.goOnFrom(step);
    return true;
  }

  /** Takes a group of an earlier round as the newest, with what was decided for it. */
  void adopt(AdoptedGroup adopted, Effects<JobEvent> fx) {
    var order = adopted.form();
    var group = adopted.group();
    state.regroup(group);
    start = new StartChoice.Start(order, null, new TreeMap<>());
    saves.adopt(adopted.saveEvery(), order.saveEvery());
    parts.told(group, adopted.parts());
    ledger.begins(group.generation(), order.startStep());
    steps.skip(new SkippedBatches(order.skipped()));
    steps.goOnFrom(order.startStep());
    steps.reached(adopted.step());
    fx.note(
        new GroupFormed(
                group.generation().number(),
                group.worldSize(),
                adopted.step(),
                0,
                false,
                AdoptedGroup.REASON,
                "",
                0,
                state.memberNames(),
                false)
            .observation());
    seating.formed(group, fx);
  }

  private Recovery.Kind kind(Group former, List<WorkerId> survivors, List<WorkerId> newcomers) {
    if (survivors.isEmpty()) {
      return Recovery.Kind.RESTART;
    }
    if (newcomers.isEmpty()) {
      return state.group().worldSize() < former.worldSize()
          ? Recovery.Kind.SHRINK
          : Recovery.Kind.REBUILD;
    }
    boolean warm =
        newcomers.stream()
            .allMatch(w -> fleet.worker(w).orElseThrow().wasWarm(recoveries.heardNs()));
    return warm ? Recovery.Kind.SPARE : Recovery.Kind.COLD;
  }

  private void noteFormed(
      String reason, long lost, boolean back, boolean discards, Effects<JobEvent> fx) {
    var saved = start.saved();
    fx.note(
        new GroupFormed(
                state.highest().number(),
                state.group().worldSize(),
                state.startStep(),
                lost,
                back,
                reason,
                saved == null ? "" : saved.from().name().toLowerCase(Locale.ROOT),
                start.fetches().values().stream().mapToLong(f -> f.wanted().size()).sum(),
                state.memberNames(),
                discards)
            .observation());
  }
}
