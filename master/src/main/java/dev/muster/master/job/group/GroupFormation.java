package dev.muster.master.job.group;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.HostParts;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.resume.LoadReport;
import dev.muster.master.job.resume.ResumeRule;
import dev.muster.master.job.resume.StateChoice;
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
import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.SkippedBatches;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.local.RestoreProblem;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.Recovery;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.IntStream;

/** Forms a group of the chosen workers: it assigns their ranks and the state to resume from. */
public final class GroupFormation {
  private final JobState state;
  private final StepProgress steps;
  private final Fleet fleet;
  private final CheckpointLedger ledger;
  private final StateChoice choice;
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
  private boolean hasStepped; // the current group has made a step
  private Generation guessedAfter = Generation.NONE; // the newest group with early fetches
  private SortedMap<NodeId, ToAgent.Fetch> guessed = new TreeMap<>(); // for the next group

  /**
   * Creates the formation stage for the groups of one job.
   *
   * @param ledger knows the saved states, which no worker needs to hold
   * @param parts knows which parts of a sharded state the members hold
   * @param saves knows how often members are to save
   * @param layouts the layouts that groups may have
   * @param anomalies knows which checks are turned off
   */
  public GroupFormation(
      JobState state,
      StepProgress steps,
      Fleet fleet,
      CheckpointLedger ledger,
      StateChoice choice,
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
    this.choice = choice;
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

  /** Returns the command that forms the current group. */
  ToAgent.Form order() {
    return start.order();
  }

  /** What {@code node} has to fetch before its members can restore. */
  Optional<ToAgent.Fetch> fetch(NodeId node) {
    return Optional.ofNullable(start.fetches().get(node));
  }

  /**
   * The group could not restore its state. The snapshot in that node's memory counts as lost.
   *
   * @return the refusal that ends the job; empty: the next group tries this or an older state
   */
  Optional<String> restoreFailed(NodeId node, String problem) {
    var refusal = LoadReport.isRefusal(problem) ? Optional.of(problem) : tryOther(node, problem);
    refusal.ifPresent(_ -> choice.forget());
    return refusal;
  }

  private Optional<String> tryOther(NodeId node, String problem) {
    var saved = choice.loading();
    if (RestoreProblem.SUPERSEDED.isIn(problem)) {
      return leaveToScript();
    } else if (saved.isEmpty()) {
      parts.forget();
      return RestoreProblem.MISMATCH.isIn(problem) ? refusalOfLive(problem) : Optional.empty();
    } else if (!choice.failed(saved.get(), node, problem)) {
      return Optional.empty();
    }
    return switch (choice.afterFailure(startChoice().hasSavedState(), problem)) {
      case ResumeRule.Decision.Refuse refusal -> Optional.of(reasonOf(refusal));
      case ResumeRule.Decision.FromState _ -> Optional.empty();
      default -> leaveToScript();
    };
  }

  /** The older state that a failed load has left may have been lost since, with its host. */
  Optional<String> refusalOfStart() {
    boolean hasNoState = start.saved() == null && start.order().startStep() == 0;
    var refusal = choice.refusalOfStepZero().filter(_ -> hasNoState).map(this::reasonOf);
    refusal.ifPresent(_ -> choice.forget());
    return refusal;
  }

  private Optional<String> refusalOfLive(String problem) {
    var live = new ResumeRule.State(state.startStep(), List.of(problem));
    var decision = ResumeRule.decide(List.of(live), ResumeRule.Own.NONE, "");
    return Optional.of(reasonOf((ResumeRule.Decision.Refuse) decision));
  }

  private String reasonOf(ResumeRule.Decision.Refuse refusal) {
    return refusal.reason(state.config().run());
  }

  /** The next group begins at step 0, where the script loads its own checkpoint. */
  private Optional<String> leaveToScript() {
    ledger.beganBy(state.highest().next(), 0);
    choice.settled();
    return Optional.empty();
  }

  private StartChoice startChoice() {
    return startChoice(state.group());
  }

  private StartChoice startChoice(Group group) {
    return new StartChoice(group, state, fleet, ledger, choice, storages, parts, tainted);
  }

  /**
   * Returns by node the shards that the replacements of lost members are likely to need, once for
   * each group that has ended. The nodes can fetch the shards while the replacements start. A wrong
   * guess costs only a transfer, because the next group orders what it needs in any case.
   */
  SortedMap<NodeId, ToAgent.Fetch> earlyFetches() {
    var former = state.group();
    int vacancies = former.worldSize() - fleet.count().survivors();
    if (state.hasStandIns()
        || state.files().used()
        || !state.sharded()
        || vacancies == 0
        || vacancies > fleet.count().starting() + fleet.count().spares()
        || former.generation().equals(guessedAfter)) {
      return new TreeMap<>();
    }
    var newcomers =
        fleet.workers(worker -> worker.eligible() && !former.contains(worker.id)).stream()
            .sorted(Comparator.comparing(worker -> !worker.ready()))
            .limit(vacancies)
            .map(worker -> worker.id)
            .toList();
    if (newcomers.size() < vacancies) {
      return new TreeMap<>();
    }
    guessedAfter = former.generation();
    var members = RankPlan.replace(former, fleet.survivors(), newcomers, former.worldSize());
    var fetches = startChoice(new Group(state.highest().next(), members)).fetches();
    fetches.replaceAll((_, fetch) -> fetch.early());
    guessed = new TreeMap<>(fetches);
    return fetches;
  }

  /**
   * The group has made a step. A group that tries an older state discards the newer states only
   * now, because the user still needs them if no state loads.
   *
   * @return the command that records the group's start beside the checkpoints, once
   */
  Optional<ToAgent.DiscardStates> stepped() {
    if (hasStepped || start.order().restore() == null) {
      return Optional.empty();
    }
    hasStepped = true;
    choice.settled();
    ledger.beganBy(state.highest(), steps.start());
    var former = new Generation(state.highest().number() - 1);
    return Optional.of(new ToAgent.DiscardStates(former, steps.start()));
  }

  /**
   * Forms the next group, which is then the newest.
   *
   * @param workers as they were chosen: survivors first, or by rank if the job has a mesh
   */
  void form(List<WorkerId> workers, String reason, Effects<JobEvent> fx) {
    if (state.hasStandIns()) {
      formOfStandIns(workers, reason, fx);
      return;
    }
    var former = state.group();
    var survivors = new ArrayList<WorkerId>(workers.size());
    var newcomers = new ArrayList<WorkerId>();
    int next = 0;
    for (var worker : workers) {
      int rank = former.rankOf(worker, next);
      next = rank < 0 ? next : rank + 1;
      (rank < 0 ? newcomers : survivors).add(worker);
    }
    var orderedNewcomers =
        former.isEmpty()
            ? HostParts.together(newcomers, node -> fleet.node(node).machine())
            : newcomers;
    List<Member> members =
        seating.applies(workers.size())
            ? seating.take(workers)
            : RankPlan.replace(former, survivors, orderedNewcomers, workers.size());
    if (layouts.differ(former.worldSize(), workers.size())) {
      parts.exchanged();
    }
    state.regroup(former.followedBy(state.highest().next(), members));
    saves.formed();
    storages.chooseKeepers(state.group());
    start = startChoice().choose(saves.every());
    hasStepped = false;
    start = start.checking(anomalies.changedChecks());
    final long startStep = start.order().startStep();
    boolean back = ledger.goesBack();
    steps.skip(losses.formed(steps, startStep, back && !state.spec().data().leased()));
    start = start.without(steps.skipped());
    final boolean discards = ledger.discards();
    choice.formed(start.saved());
    if (start.saved() == null && (startStep > 0 || back || choice.refusalOfStepZero().isEmpty())) {
      choice.settled();
    }
    ledger.begins(state.highest(), Math.max(startStep, choice.newestFailedStep()));
    long lost = Math.max(0, steps.committed() - startStep);
    final long reached = steps.committed();
    steps.goOnFrom(startStep);
    noteFormed(reason, steps.asWhole() ? Recovery.UNKNOWN : lost, back, discards, fx);
    seating.formed(former, fx);
    if (recoveries.underWay()) {
      var kind = lost > 0 ? Recovery.Kind.RESTART : kind(former, survivors, newcomers);
      recoveries.formed(kind, reached, lost, steps.isEndWitnessed() || !survivors.isEmpty());
    }
  }

  /** The processes of stand-ins ask for a state later, so no state is chosen or discarded yet. */
  private void formOfStandIns(List<WorkerId> workers, String reason, Effects<JobEvent> fx) {
    final var former = state.group();
    var members =
        IntStream.range(0, workers.size()).mapToObj(rank -> new Member(workers.get(rank), rank));
    state.regroup(new Group(state.highest().next(), members.toList()));
    saves.formed();
    start =
        StartChoice.Start.unread(
            new ToAgent.Form(state.group(), 0, -1, List.of()).saving(saves.every()));
    choice.formed(null);
    ledger.begins(state.highest(), Long.MAX_VALUE);
    noteStandIns(reason, fx);
    seating.formed(former, fx);
    if (recoveries.underWay()) {
      recoveries.formed(Recovery.Kind.RESTART, steps.committed(), 0, steps.isEndWitnessed());
    }
  }

  private void noteStandIns(String reason, Effects<JobEvent> fx) {
    int ranks = state.group().worldSize();
    fx.note(
        new Observation(
            "generation.formed",
            "generation %s: %d ranks: %s".formatted(state.highest(), ranks, reason),
            Map.of(
                "generation",
                state.highest().number(),
                "workers",
                ranks,
                "members",
                state.memberNames())));
  }

  /** The processes of the stand-ins start now, and count their steps from the beginning. */
  void meetAt(ToAgent.Meeting meeting, long nowNs) {
    start = StartChoice.Start.unread(start.order().meeting(meeting));
    steps.goOnFrom(0);
    fleet.workers(Worker::member).forEach(member -> member.launched(nowNs));
  }

  /**
   * A script that is restarted as a whole has chosen its step. Returns whether that is before the
   * group's start, whose state is then discarded.
   */
  boolean continuesAfter(long step) {
    choice.settled();
    if (step >= steps.start()) {
      return false;
    }
    ledger.begins(state.highest(), step);
    steps.goOnFrom(step);
    return true;
  }

  /** Takes a group of an earlier round as the newest, with that round's decisions. */
  void adopt(AdoptedGroup adopted, Effects<JobEvent> fx) {
    var order = adopted.form();
    var group = adopted.group();
    state.regroup(group);
    start = new StartChoice.Start(order, null, new TreeMap<>());
    choice.formed(null);
    hasStepped = false;
    saves.adopt(adopted.saveEvery(), order.saveEvery());
    if (state.hasStandIns()) {
      steps.reached(adopted.step());
      noteStandIns(GroupFormed.ADOPTED, fx);
      return;
    }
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
                GroupFormed.ADOPTED,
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

  /** Shards that have arrived early count too. */
  private long shardsFromPeers() {
    var fetches = new TreeMap<>(guessed);
    guessed.clear();
    var saved = start.saved();
    if (saved == null || saved.from() != ToAgent.Medium.MEMORY) {
      return 0;
    }
    fetches.keySet().removeIf(node -> !state.group().spans(node));
    fetches.values().removeIf(fetch -> fetch.step() != saved.point().step());
    fetches.putAll(start.fetches());
    return fetches.values().stream().mapToLong(fetch -> fetch.wanted().size()).sum();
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
                shardsFromPeers(),
                state.memberNames(),
                discards)
            .observation());
  }
}
