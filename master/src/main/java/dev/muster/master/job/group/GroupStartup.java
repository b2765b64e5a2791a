package dev.muster.master.job.group;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.RollCall;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.Recoveries;
import dev.muster.master.job.state.StatusLine;
import dev.muster.master.job.state.StepProgress;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.Milestone;
import dev.muster.protocol.run.GroupStepped;
import dev.muster.protocol.run.JobDetail.Doing;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Brings a group from the choice of its workers to its first step: once the journal holds the
 * group, its nodes get the command, and each node reports when its members have met, hold the
 * state, and have made the step.
 */
public final class GroupStartup {
  /**
   * The agents name a missing rank after one or two start timeouts. If the group ended sooner, the
   * next group would include the same worker.
   */
  private static final int START_TIMEOUTS = 3;

  private final JobState state;
  private final StepProgress steps;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final GroupFormation formation;
  private final Recoveries recoveries;
  private final StatusLine status;
  private final ConnectivityChecks reach;
  private final HealthCheckScheduler fitness;
  private final LayoutChoice layouts;
  private final CommandStore store;
  private final Map<Milestone, RollCall> reached = new EnumMap<>(Milestone.class);
  private Generation stepped = Generation.NONE; // the newest group that has made a step
  private long adoptedStep; // the newest group's step under earlier masters

  /**
   * Creates the startup stage for the groups of one job.
   *
   * @param formation has the commands for the nodes
   * @param reach notified when members are to meet, and when they have met
   * @param fitness knows which nodes the group excludes
   * @param layouts the layouts that a group may have
   */
  public GroupStartup(
      JobState state,
      StepProgress steps,
      Fleet fleet,
      AgentCommands orders,
      GroupFormation formation,
      Recoveries recoveries,
      StatusLine status,
      ConnectivityChecks reach,
      HealthCheckScheduler fitness,
      LayoutChoice layouts) {
    this.state = state;
    this.steps = steps;
    this.fleet = fleet;
    this.orders = orders;
    this.formation = formation;
    this.recoveries = recoveries;
    this.status = status;
    this.reach = reach;
    this.fitness = fitness;
    this.layouts = layouts;
    this.store = new CommandStore(state, fleet, orders, status);
  }

  /** The next group is decided; {@link #begin} follows once the journal holds it. */
  void form(List<WorkerId> workers, String reason, Effects<JobEvent> fx) {
    reached.clear();
    adoptedStep = 0;
    store.countFormerStarts();
    state.skipUsedGenerations();
    formation.form(workers, reason, fx);
    state.enter(Phase.ORDERED);
    state.awaitDurable(state.group().generation());
  }

  /** Earlier masters have sent the command, and the nodes repeat their milestones. */
  void adopt(AdoptedGroup adopted, Effects<JobEvent> fx) {
    formation.adopt(adopted, fx);
    adoptedStep = adopted.step();
    store.adopt(adopted.form().meeting());
    state.enter(Phase.ORDERED);
    state.enter(Phase.JOINING);
    steps.begin();
    status.says(Doing.REGROUPING, "generation " + state.group().generation() + " is adopted", fx);
    limit(fx);
  }

  CommandStore store() {
    return store;
  }

  /**
   * Sends the command to the nodes of a group of stand-ins, which start their processes.
   *
   * @param endpoint of the store, as in {@link ToAgent.Place}
   */
  void beginAt(String endpoint, Effects<JobEvent> fx) {
    formation.meetAt(store.nextMeeting(endpoint), fx.nowNs());
    reach.runs();
    begin(fx);
  }

  /** Sends the command that forms the group to its nodes. */
  void begin(Effects<JobEvent> fx) {
    state.enter(Phase.JOINING);
    steps.begin();
    status.says(Doing.REGROUPING, "generation " + state.group().generation() + " joins", fx);
    for (var node : state.group().nodes()) {
      tell(node, fx);
    }
    revokeFormerAgain(fx);
    reach.begins(fx);
    limit(fx);
  }

  /** A former master decided a group, and may have told its nodes. */
  void masterReplaced() {
    if (state.phase() == Phase.ORDERED) {
      steps.begin();
    }
  }

  /** The next group cannot form yet. */
  void fetchEarly(Effects<JobEvent> fx) {
    formation
        .earlyFetches()
        .forEach((node, fetch) -> {
          orders.send(node, fetch, fx);
          fx.note(
              "copies.fetched",
              "node %s fetches the snapshot of step %d ahead of the next group: shards=%d"
                  .formatted(node, fetch.step(), fetch.wanted().size()));
        });
  }

  /** Sends a node the group's command, after any command to fetch its members' state. */
  void tell(NodeId node, Effects<JobEvent> fx) {
    formation.fetch(node).ifPresent(fetch -> orders.send(node, fetch, fx));
    orders.send(node, formation.order(), fx);
  }

  /** A command of an older generation must have no effect, whenever it arrives. */
  private void revokeFormerAgain(Effects<JobEvent> fx) {
    long number = state.group().generation().number();
    if (number > 1 && GroupBuggify.taken(Buggify.REVOKE_AGAIN, state.group(), fx)) {
      orders.send(state.group(), new ToAgent.Revoke(new Generation(number - 1), "again"), fx);
    }
  }

  /** A large state or a compiler takes its time: only the time without progress is bounded. */
  void limit(Effects<JobEvent> fx) {
    fx.timer(
        TrainingGroup.OVERDUE,
        START_TIMEOUTS * state.spec().startTimeoutNs(),
        new JobEvent.Overdue(state.group().generation(), JobEvent.Wait.FIRST_STEP));
  }

  /**
   * A node reports that its members have reached a milestone.
   *
   * @return whether all members have made their first step now
   */
  boolean reached(ToMaster.Reached event, Effects<JobEvent> fx) {
    var nodes = roll(event.milestone());
    final boolean before = nodes.complete(); // an agent that reconnects repeats its milestones
    nodes.add(event.node());
    if (event.milestone() != Milestone.JOINED) {
      steps.someRestored();
    }
    steps.reached(event.step());
    confirm(event, fx);
    if (before || !nodes.complete()) {
      return false;
    }
    everyNodeReached(event.milestone(), event.step(), fx);
    return event.milestone() == Milestone.STEPPED;
  }

  /** With the group's first step, the states after its start become another history. */
  private void confirm(ToMaster.Reached event, Effects<JobEvent> fx) {
    if (event.milestone() == Milestone.STEPPED && event.step() > 0) {
      var first = state.group().nodes().getFirst();
      formation.stepped().ifPresent(order -> orders.send(first, order, fx));
    }
  }

  private RollCall roll(Milestone milestone) {
    return reached.computeIfAbsent(milestone, m -> new RollCall(state.group()));
  }

  private void everyNodeReached(Milestone milestone, long step, Effects<JobEvent> fx) {
    recoveries.reached(milestone, fx.nowNs());
    if (milestone == Milestone.JOINED) {
      reach.met(fx);
    }
    if (milestone == Milestone.JOINED
        && GroupBuggify.taken(Buggify.FORM_AGAIN, state.group(), fx)) {
      orders.send(state.group(), formation.order(), fx);
    }
    if (milestone == Milestone.RESTORED) {
      fleet.restored(step);
      state.restored();
    }
    if (milestone == Milestone.STEPPED) {
      steps.asWhole(state.hasStandIns() || step == 0 && state.spec().worker().ownGroups());
    }
  }

  /** All members have made their first step. */
  void end(Effects<JobEvent> fx) {
    state.enter(Phase.TRAINING);
    says(fx);
    if (!steps.asWhole()) {
      noteFirstStep(steps.start() + 1, fx);
    }
    recoveries.end(state.group(), steps.asWhole(), fx);
  }

  /** A script that is restarted as a whole reports its first step after its group has begun. */
  void reachedLater(ToMaster.Reached event, Effects<JobEvent> fx) {
    confirm(event, fx);
    if (steps.asWhole() && event.milestone() == Milestone.STEPPED && event.step() > 0) {
      steps.reached(event.step());
      noteFirstStep(event.step(), fx);
      recoveries.scriptStepped(event.step(), fx);
    }
  }

  private void noteFirstStep(long step, Effects<JobEvent> fx) {
    if (!state.isNewest(stepped)) {
      stepped = state.group().generation();
      fx.note(new GroupStepped(stepped.number(), Math.max(step, adoptedStep + 1)).observation());
    }
  }

  /** See {@link GroupFormation#continuesAfter}. */
  boolean continuesAfter(long step) {
    return formation.continuesAfter(step);
  }

  /**
   * Sets the status: the group trains, in which layout if not the job's, and without which nodes.
   */
  void says(Effects<JobEvent> fx) {
    var other = layouts.words(state.group().worldSize());
    var layout = other.isEmpty() ? "" : " in the layout " + other;
    String doing = state.hasStandIns() ? "running" : "training";
    status.says(Doing.TRAINING, doing + layout + fitness.remark(), fx);
  }

  /**
   * The group's saved state could not be read in the memory of this node, or on storage.
   *
   * @return the refusal that ends the job; empty: the next group tries again
   */
  Optional<String> unreadable(NodeId node, String problem) {
    return formation.restoreFailed(node, problem);
  }

  /** Returns the refusal that ends the job instead of the group that was just formed. */
  Optional<String> refusal() {
    return formation.refusalOfStart();
  }

  /** The first rank on a node that has not made its first step; empty if no such rank is left. */
  Optional<Worker> behind() {
    var stepped = roll(Milestone.STEPPED);
    return state.group().members().stream()
        .filter(member -> !stepped.has(member.worker().node()))
        .flatMap(member -> fleet.worker(member.worker()).stream())
        .findFirst();
  }

  /** Names the nodes that have not completed a step yet. */
  String missing() {
    return "nodes without a step: " + RollCall.text(roll(Milestone.STEPPED).missing());
  }
}
