package dev.muster.master.job.group;

import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.state.Drain;
import dev.muster.master.job.state.HeldShards;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.protocol.Exit;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.function.IntToLongFunction;
import java.util.stream.IntStream;

/**
 * Moves the ranks off the nodes that have given notice.
 *
 * <pre>
 *   the group trains       successors start elsewhere; once they are ready, or none can start,
 *                          the group halts
 *   the group has halted   the group ends, without a failure
 *   between groups         the ranks of the leaving nodes are given up. State that only they hold
 *                          is first saved in their hosts' memory, where the successors fetch it
 *   the next group trains  the nodes are released
 * </pre>
 *
 * <p>If no group can form at once, the state goes to storage instead, and the nodes are released
 * then. A group that ends by a failure recovers with the leaving nodes while they have time.
 */
public final class DrainHandover {
  private final JobState state;
  private final Fleet fleet;
  private final Drain drain;
  private final HeldShards parts;
  private final Successors successors;
  private final LayoutHandover memory;
  private final JobEndDecision ending;
  private final DrainHalt halt;

  /**
   * Creates the handover for the drains of one job.
   *
   * @param memory has members save their state in the memory of their hosts
   */
  public DrainHandover(
      JobState state,
      Fleet fleet,
      AgentCommands orders,
      Drain drain,
      HeldShards parts,
      Successors successors,
      LayoutHandover memory,
      JobEndDecision ending) {
    this.state = state;
    this.fleet = fleet;
    this.drain = drain;
    this.parts = parts;
    this.successors = successors;
    this.memory = memory;
    this.ending = ending;
    this.halt = new DrainHalt(state, fleet, orders);
  }

  // ---- while there is a group

  /** Whether the group is about to end for a drain, so that it need not end for anything else. */
  boolean pending() {
    return halts() || drain.nodes().stream().anyMatch(state.group()::spans);
  }

  /** Whether the members have been told to halt, and their group has not ended yet. */
  boolean halts() {
    return state.phase() == Phase.TRAINING && halt.begun();
  }

  boolean continuesWithout(NodeId node) {
    return successors.sufficeWithout(node);
  }

  String cause() {
    return drain.isEmpty() ? "a node was to be drained" : drain.cause();
  }

  /**
   * Takes the next step of the drain.
   *
   * @param checking whether nodes are in their health check, which a successor has to pass
   * @return whether the group ends now
   */
  boolean endsGroup(boolean checking, Effects<JobEvent> fx) {
    if (drain.isEmpty() || state.ending()) {
      return halts();
    }
    drain.nodes().stream().filter(id -> fleet.node(id).lost()).forEach(id -> drain.gone(id, fx));
    workers(drain.nodes()).stream().filter(this::isUseless).forEach(fleet::condemn);
    if (drain.isEmpty()) {
      return halts();
    }
    if (halts()) {
      // The agent of a stand-in limits the halt, and its process answers by exiting.
      return halt.stands() || !state.hasStandIns() && haltOverdue(fx);
    }
    if (state.phase() == Phase.TRAINING) {
      prepare(checking, fx);
      return false;
    }
    boolean begins = state.phase() == Phase.ORDERED || state.phase() == Phase.JOINING;
    return begins && pending() && hurries(fx);
  }

  /**
   * A spare on a leaving node takes no rank, unless it may be needed for the step that it holds.
   */
  private boolean isUseless(Worker worker) {
    return !worker.member() && (worker.appliedStep() <= 0 || state.phase() == Phase.TRAINING);
  }

  private void prepare(boolean checking, Effects<JobEvent> fx) {
    drain.nodes().stream().filter(node -> !state.group().spans(node)).forEach(drain::idle);
    if (!pending()) {
      if (drain.settled(fx)) {
        drain.release(fx);
      }
      return;
    }
    successors.launch(fx);
    boolean awaited = checking || successors.starting() || fleet.count().suspects() > 0;
    if (hurries(fx) || !awaited && drain.settled(fx)) {
      halt.begin(fx);
    }
  }

  /**
   * The signal that gave notice has ended a rank, so the other ranks get their time to save at
   * once.
   */
  void haltNow(Effects<JobEvent> fx) {
    if (state.phase() == Phase.TRAINING && !halt.begun()) {
      halt.begin(fx);
    }
  }

  /** Whether there is no time or no reason to wait for other workers. */
  private boolean hurries(Effects<JobEvent> fx) {
    return drain.haltDue(fx) || drain.settled(fx) && nobodyStays();
  }

  private boolean nobodyStays() {
    return fleet.nodes().stream().allMatch(node -> node.leaves() || node.lost());
  }

  private boolean haltOverdue(Effects<JobEvent> fx) {
    boolean overdue =
        drain.saveDue(fx) || nobodyStays() && drain.lastHaltOverdue(halt.beganNs(), fx);
    if (overdue) {
      fx.note(
          "drain.overdue",
          ("%s, and the step in progress takes too long: it is interrupted and runs again; give"
                  + " nodes more notice, and raise muster.job.stop-within")
              .formatted(cause()));
    }
    return overdue;
  }

  /** Takes a node's answer, and returns whether all members have halted. */
  boolean halted(ToMaster.Halted answer, Effects<JobEvent> fx) {
    halt.answered(answer, fx);
    return halt.stands();
  }

  void repeatHalt(NodeId node, Effects<JobEvent> fx) {
    if (halt.begun()) {
      halt.ask(node, fx);
    }
  }

  void masterReplaced(long nowNs) {
    halt.masterReplaced(nowNs);
  }

  /**
   * Whether this exit belongs to a drain. A script without an adapter answers a halt by saving and
   * exiting, and the signal that gave notice may have reached a node's workers too.
   */
  boolean explains(Exit exit, Worker worker) {
    boolean halted = halt.begun() && worker.member();
    return exit.terminated() && (halted || fleet.node(worker.id.node()).leaves())
        || exit.success() && halted;
  }

  // ---- between groups

  /** Gives up the ranks that are to leave, and returns whether the next group may form. */
  boolean allowsGroup(Effects<JobEvent> fx) {
    if (drain.isEmpty() || drain.anyReleased()) {
      return drain.isEmpty();
    }
    if (state.group().isEmpty()) {
      if (drain.settled(fx)) {
        drain.release(fx);
      }
      return !drain.anyReleased();
    }
    boolean allLeave = hurries(fx) || state.paused();
    var leaving = drain.nodes().stream().filter(node -> allLeave || halt.covers(node)).toList();
    if (leaving.isEmpty()) {
      return true;
    }
    if (fleet.count().suspects() > 0 && !drain.saveDue(fx)) {
      return false; // Whether others hold the state is not known yet.
    }
    if (state.paused() || !successors.suffice() || successors.starting() || drain.saveDue(fx)) {
      return throughStorage(fx);
    }
    if (!othersHoldState(leaving)) {
      if (!inOneSnapshot() && ending.canSave()) {
        return throughStorage(fx);
      }
      if (!memory.answered("a drain", fx)) {
        return false;
      }
      if (!memory.safe()) {
        return throughStorage(fx);
      }
    }
    workers(leaving).forEach(fleet::condemn);
    return true;
  }

  /**
   * Whether each successor finds its whole state in the snapshots that it fetches. A replicated
   * state is read from one snapshot, which has the random numbers and data positions of one node's
   * ranks.
   */
  private boolean inOneSnapshot() {
    return state.sharded() || state.group().nodes().size() == 1;
  }

  private boolean othersHoldState(List<NodeId> leaving) {
    var group = state.group();
    IntToLongFunction held =
        rank ->
            fleet.survives(rank) && !leaving.contains(group.worker(rank).node())
                ? fleet.stepOf(rank)
                : 0;
    long step =
        state.sharded()
            ? parts.newest(group, held).orElse(0)
            : IntStream.range(0, group.worldSize()).mapToLong(held).max().orElse(0);
    return step >= fleet.newestStep();
  }

  /**
   * Saves to storage, because the next group forms only after the nodes and their memory have gone.
   */
  private boolean throughStorage(Effects<JobEvent> fx) {
    if (!ending.saveForLeavers(drain.leftNs(fx.nowNs()), this::release, fx)) {
      release(fx);
    }
    return false;
  }

  private void release(Effects<JobEvent> fx) {
    workers(drain.nodes()).forEach(fleet::condemn);
    drain.release(fx);
    fx.timer("drain/saved", 0, new JobEvent.Recheck());
  }

  private List<Worker> workers(List<NodeId> nodes) {
    return nodes.stream().flatMap(node -> fleet.on(fleet.node(node)).stream()).toList();
  }
}
