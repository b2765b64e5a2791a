package dev.muster.worker.agent;

import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Halts a group's local members when their job ends: all stop after the same step, and their state
 * is then saved in this node's memory.
 *
 * <pre>
 *   trains    halt                     halting   members begin no step, and report their last
 *   any       save, the group ended    saving    members save their state
 *   saving    all saved, or are gone   counting  this node's snapshots are counted
 *   counting  counted                  saved     the master is notified
 * </pre>
 *
 * <p>Members that do not support these orders are stopped at once, and their earlier snapshots
 * count.
 */
final class FinalStepHalt {
  private enum Stage {
    TRAINS,
    HALTING,
    SAVING,
    COUNTING,
    SAVED
  }

  private final NodeId node;
  private final MasterLink link;
  private final Crew crew;
  private final CheckpointDuty checkpoints;
  private final Set<WorkerId> savingAtEnd = new TreeSet<>();
  private final Map<WorkerId, FromWorker.Halted> halted = new TreeMap<>();
  private final Set<WorkerId> unsaved = new TreeSet<>();
  private ToMaster.Halted told; // the newest report to the master; null: none yet
  private Generation wanted = Generation.NONE; // the generation whose last save is ordered
  private Stage stage = Stage.TRAINS;

  FinalStepHalt(NodeId node, MasterLink link, Crew crew, CheckpointDuty checkpoints) {
    this.node = node;
    this.link = link;
    this.crew = crew;
    this.checkpoints = checkpoints;
  }

  /** Whether the job is about to end. */
  boolean begun() {
    return stage != Stage.TRAINS || !wanted.equals(Generation.NONE);
  }

  /** Whether the master waits for the last save. */
  boolean isWanted() {
    return !wanted.equals(Generation.NONE);
  }

  void ready(WorkerId worker, FromWorker.Ready ready) {
    if (ready.savesAtEnd()) {
      savingAtEnd.add(worker);
    }
  }

  /** Another group begins, and may end otherwise. */
  void forget() {
    halted.clear();
    unsaved.clear();
    told = null;
    wanted = Generation.NONE;
    stage = Stage.TRAINS;
  }

  /**
   * Asks members to begin no further step.
   *
   * @return false if a member cannot halt, in which case no member is asked
   */
  boolean halts(LocalGroup group, ToAgent.Halt order, Effects<AgentEvent> fx) {
    var members = usable(group);
    if (!savingAtEnd.containsAll(members)) {
      return false;
    }
    stage = Stage.HALTING;
    if (!order.regroups()) {
      checkpoints.halts(fx);
    }
    told = null; // a master that asks again may have missed the report
    members.forEach(worker -> fx.perform(new AgentAction.Tell(worker, forWorkers(order))));
    return true;
  }

  private static ToWorker.Halt forWorkers(ToAgent.Halt order) {
    long generation = order.generation().number();
    if (!order.regroups()) {
      return new ToWorker.Halt(generation);
    }
    return order.lastStep() == ToAgent.Halt.UNKNOWN
        ? new ToWorker.Halt(generation, true, null, null)
        : new ToWorker.Halt(generation, true, order.lastStep(), order.leavingRanks());
  }

  void halted(LocalGroup group, WorkerId worker, FromWorker.Halted answer, Effects<AgentEvent> fx) {
    halted.put(worker, answer);
    var members = usable(group);
    if (stage != Stage.HALTING || !halted.keySet().containsAll(members)) {
      return;
    }
    long begun = members.stream().mapToLong(w -> halted.get(w).begunStep()).min().orElse(0);
    long applied = members.stream().mapToLong(w -> halted.get(w).appliedStep()).min().orElse(0);
    long furthest = members.stream().mapToLong(w -> halted.get(w).begunStep()).max().orElse(0);
    boolean stands = members.stream().allMatch(w -> Boolean.TRUE.equals(halted.get(w).stands()));
    var now = new ToMaster.Halted(node, group.generation(), begun, applied, furthest, stands);
    if (!now.equals(told)) {
      told = now;
      link.tell(now, fx);
    }
  }

  /** Repeats the report of the halt, which a new master may not have received. */
  void resynchronise(Effects<AgentEvent> fx) {
    if (stage == Stage.HALTING && told != null) {
      link.tell(told, fx);
    }
  }

  /** Requests the last save, due once the group has ended. A finished save is reported again. */
  void want(Generation end) {
    wanted = end;
    stage = stage == Stage.SAVED ? Stage.SAVING : stage;
  }

  /** The generation whose snapshots are being counted for the master; otherwise NONE. */
  Generation counting() {
    return stage == Stage.COUNTING ? wanted : Generation.NONE;
  }

  /**
   * Has the members of a group that has ended save the state that they hold, once.
   *
   * @param count lists this node's snapshots; {@link #counted} follows
   */
  void save(LocalGroup group, Runnable count, Effects<AgentEvent> fx) {
    if (!wanted.equals(Generation.NONE) && stage.compareTo(Stage.SAVING) < 0) {
      stage = Stage.SAVING;
      begin(group, fx);
    }
    if (stage == Stage.SAVING && unsaved.stream().noneMatch(this::usable)) {
      stage = Stage.COUNTING;
      count.run();
    }
  }

  /** Returns the members whose last save is awaited. */
  List<WorkerId> unsaved() {
    return List.copyOf(unsaved);
  }

  /** Reports the last save, now that the master has the list of this node's snapshots. */
  void counted(Effects<AgentEvent> fx) {
    if (stage == Stage.COUNTING) {
      stage = Stage.SAVED;
      link.tell(new ToMaster.LastSaved(node, wanted), fx);
    }
  }

  private void begin(LocalGroup group, Effects<AgentEvent> fx) {
    if (!link.terms().job().checkpoint().saves()) {
      return;
    }
    var place = checkpoints.place(group);
    for (var worker : holders(group)) {
      checkpoints.fallback().giveWay(fx);
      unsaved.add(worker);
      var order = new ToWorker.SaveLast(group.generation().number(), place.shard(), place.shards());
      fx.perform(new AgentAction.Tell(worker, order));
    }
  }

  /**
   * The members that must save: each holder of a shard, or one holder of the newest whole state. A
   * state that is saved already is left out.
   */
  private List<WorkerId> holders(LocalGroup group) {
    var holders =
        usable(group).stream()
            .filter(savingAtEnd::contains)
            .filter(worker -> held(worker) > 0)
            .toList();
    if (checkpoints.sharded()) {
      return holders.stream().filter(worker -> !checkpoints.saved(worker, held(worker))).toList();
    }
    long newest = holders.stream().mapToLong(this::held).max().orElse(0);
    boolean saved = usable(group).stream().anyMatch(worker -> checkpoints.saved(worker, newest));
    return saved
        ? List.of()
        : holders.stream().filter(worker -> held(worker) == newest).limit(1).toList();
  }

  private long held(WorkerId worker) {
    return crew.find(worker).map(LocalWorker::heldStep).orElse(-1L);
  }

  void saved(WorkerId worker, FromWorker.LastSaved answer, Effects<AgentEvent> fx) {
    if (unsaved.remove(worker)) {
      fx.note(
          "snapshot.last",
          answer.problem() == null
              ? "worker=%s step=%d".formatted(worker, answer.step())
              : "worker=%s cannot save step %d: %s"
                  .formatted(worker, answer.step(), answer.problem()));
    }
  }

  private List<WorkerId> usable(LocalGroup group) {
    return group.members().stream().map(m -> m.worker()).filter(this::usable).toList();
  }

  private boolean usable(WorkerId worker) {
    return crew.find(worker).filter(LocalWorker::usable).isPresent();
  }
}
