package dev.muster.worker.agent;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToAgent.Medium;
import dev.muster.protocol.message.ToMaster;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * This node's part in the checkpoints of the current generation: whose snapshots go to storage and
 * to peers, and which older ones are of no use any more.
 *
 * <p>Of a replicated state one worker of the node saves for all; of a sharded one, each its own.
 */
final class CheckpointDuty {
  /**
   * Once a member begins its second save of a generation, all have completed the first: a step is
   * agreed only after the save before it. So nobody goes back behind this generation any more.
   */
  private static final int SAVES_UNTIL_SWEEP = 2;

  private final NodeId node;
  private final MasterLink link;
  private final Delivery storage = new Delivery(Medium.STORAGE, new ToStorage());
  private final Delivery peers = new Delivery(Medium.MEMORY, new ToPeers());
  private final Map<WorkerId, Long> saved = new TreeMap<>(); // newest step, in this generation
  private final SaveCosts costs = new SaveCosts();
  private final FallbackCheckpoint fallback = new FallbackCheckpoint();
  private LocalGroup group; // null when none is active
  private List<ToAgent.Peer> receivers = List.of();
  private AgentAction.HoldSnapshots held = AgentAction.HoldSnapshots.NONE;
  private boolean sharded;
  private ToMaster.SavesFiles files; // the newest report; null: none
  private final Set<WorkerId> unable = new TreeSet<>(); // whose newest save failed
  private int saves; // of the first saver, in this generation
  private boolean swept; // copies of earlier generations, in this one

  CheckpointDuty(NodeId node, MasterLink link) {
    this.node = node;
    this.link = link;
  }

  /** A worker said what kind of state it holds; all of a job hold the same kind. */
  void ready(FromWorker.Ready ready) {
    sharded |= ready.sharded();
  }

  /** Each rank of a script that is restarted as a whole says so, before its first snapshot. */
  void savesFiles(FromWorker.SavesFiles m, Effects<AgentEvent> fx) {
    var report =
        new ToMaster.SavesFiles(
            node,
            new Generation(m.generation()),
            m.step(),
            m.worldSizes(),
            m.reason(),
            m.durable());
    if (!report.equals(files) && (group == null || current(m.generation()))) {
      files = report;
      link.tell(report, fx);
      if (group != null && saved.isEmpty()) { // an order may have come while the script started
        storage.alsoFrom(savers());
        peers.alsoFrom(savers());
      }
    }
  }

  /** The master may be a new one. */
  void welcomed(Effects<AgentEvent> fx) {
    if (files != null) {
      link.tell(files, fx);
    }
  }

  void entered(LocalGroup next, Effects<AgentEvent> fx) {
    ended();
    fallback.forget(fx);
    files = null;
    group = next;
    saved.clear();
    costs.forget();
    saves = 0;
    swept = false;
    unable.clear();
  }

  /**
   * The group halts, and its processes may be killed before they have saved. Where the nodes share
   * no storage, only the master can tell when a checkpoint is complete.
   */
  void halts(Effects<AgentEvent> fx) {
    boolean isDurable = files == null || files.durable();
    if (group != null && settings().persists() && isDurable && group.start().keepers().isEmpty()) {
      fallback.begin(group, savers(), saved, fx);
    }
  }

  FallbackCheckpoint fallback() {
    return fallback;
  }

  /** Nothing more of this group is sent anywhere. */
  void ended() {
    group = null;
    storage.stop();
    peers.stop();
  }

  /** How often this local member saves; 0: never. */
  int saveEvery(int localRank) {
    return sharded() || localRank == 0 ? group.start().saveEvery() : 0;
  }

  /** Whether this node's memory has what a member holds, from when its group trained. */
  boolean saved(WorkerId worker, long step) {
    return saved.getOrDefault(worker, -1L) == step;
  }

  boolean sharded() {
    return sharded || files != null;
  }

  /**
   * Of this node's snapshot of a state that all members hold, among those of all nodes.
   *
   * @param shard 0-based
   */
  record Place(int shard, int shards) {}

  Place place(LocalGroup of) {
    return keepsWhole(of) ? new Place(0, 1) : new Place(of.position(), of.nodes());
  }

  /** Whether the nodes share no storage, so that a snapshot is the only shard of its checkpoint. */
  private boolean keepsWhole(LocalGroup of) {
    return !sharded() && !of.start().keepers().isEmpty();
  }

  int shard(Member member) {
    return sharded() ? member.rank() : place(group).shard();
  }

  int shards() {
    return sharded() ? group.worldSize() : place(group).shards();
  }

  void saved(WorkerId worker, FromWorker.Saved message, Effects<AgentEvent> fx) {
    fallback.saved(worker, message.generation(), message.step());
    if (!current(message.generation()) || !savers().contains(worker)) {
      return;
    }
    saved.put(worker, message.step());
    unable.remove(worker);
    sweepWhenDue(worker, fx);
    if (files != null && !files.durable()) { // the script times and stores its own saves
      peers.saved(worker, message.step(), fx);
      return;
    }
    costs
        .saved(worker, worker.equals(savers().getFirst()), message)
        .ifPresent(cost -> report(cost, fx));
    if (message.step() == link.terms().job().lastStep() && settings().persists()) {
      storage.aim(message.step(), savers(), saved, fx); // the last one needs no order
    }
    storage.saved(worker, message.step(), fx);
    peers.saved(worker, message.step(), fx);
  }

  void estimated(WorkerId worker, FromWorker.Estimate message, Effects<AgentEvent> fx) {
    if (current(message.generation()) && savers().contains(worker)) {
      costs.estimated(message).ifPresent(cost -> report(cost, fx));
    }
  }

  private void report(SaveCosts.Cost cost, Effects<AgentEvent> fx) {
    link.tell(new ToMaster.SaveCost(node, group.generation(), cost.blockedNs(), cost.stepNs()), fx);
  }

  /** What was ordered fails at once; the next save may have room again. */
  void saveFailed(WorkerId worker, FromWorker.SaveFailed message, Effects<AgentEvent> fx) {
    if (isCommand() && !isPaced()) { // a script that saves by itself
      committed(
          new AgentEvent.CheckpointCommitted(
              message.generation(), message.step(), message.problem()),
          fx);
      return;
    }
    if (!current(message.generation()) || !savers().contains(worker)) {
      return;
    }
    boolean last = message.step() == link.terms().job().lastStep();
    var problem =
        "worker " + worker + " cannot save step " + message.step() + ": " + message.problem();
    if (last && settings().persists()) {
      storage.aim(message.step(), savers(), saved, fx);
    } else if (unable.add(worker)) { // told once until it can save again
      fx.note("snapshot.failed", problem);
      answer(Medium.STORAGE, group.generation(), message.step(), problem, false, fx);
    }
    storage.cannot(worker, message.step(), problem, fx);
    peers.cannot(worker, message.step(), problem, fx);
  }

  /** Whoever saves does so more often or less from some save on. */
  void saveEvery(ToAgent.SaveEvery order, Effects<AgentEvent> fx) {
    if (current(order.generation().number())) {
      var told = new ToWorker.SaveEvery(order.generation().number(), order.steps());
      savers().forEach(worker -> fx.perform(new AgentAction.Tell(worker, told)));
    }
  }

  private void sweepWhenDue(WorkerId worker, Effects<AgentEvent> fx) {
    if (worker.equals(savers().getFirst()) && ++saves == SAVES_UNTIL_SWEEP) {
      if (group.nodes() == 1 && !held.equals(AgentAction.HoldSnapshots.NONE)) {
        hold(AgentAction.HoldSnapshots.NONE, fx); // no round will replace them
      }
      sweepSnapshots(fx);
    }
  }

  private void sweepSnapshots(Effects<AgentEvent> fx) {
    fx.perform(
        new AgentAction.SweepSnapshots(group.members().stream().map(Member::worker).toList()));
  }

  /** Once a step of this generation is on all peers, nobody needs those of earlier ones. */
  void hold(ToAgent.HoldSnapshots order, Effects<AgentEvent> fx) {
    var copied = order.copied().step() > 0 ? order.copied() : held.copied();
    var sending = new ToMaster.Stored(order.generation(), order.sending());
    hold(new AgentAction.HoldSnapshots(copied, sending), fx);
    if (!swept && current(copied.generation().number())) {
      swept = true;
      fx.perform(new AgentAction.SweepCopies(copied.generation().number()));
      sweepSnapshots(fx);
    }
  }

  private void hold(AgentAction.HoldSnapshots steps, Effects<AgentEvent> fx) {
    held = steps;
    fx.perform(steps);
  }

  void persist(ToAgent.Persist order, Effects<AgentEvent> fx) {
    long last = link.terms().job().lastStep();
    boolean late =
        order.step() < last && storage.wants(last); // it crossed the news of the last one
    if (late && current(order.generation().number())) {
      answer(
          Medium.STORAGE,
          order.generation(),
          order.step(),
          "the last step is being written to storage",
          true,
          fx);
    } else {
      aim(storage, order.generation(), order.step(), fx);
    }
  }

  void copy(ToAgent.Copy order, Effects<AgentEvent> fx) {
    receivers = order.peers();
    aim(peers, order.generation(), order.step(), fx);
  }

  private void aim(Delivery delivery, Generation generation, long step, Effects<AgentEvent> fx) {
    if (current(generation.number()) && !savers().isEmpty()) {
      delivery.aim(step, savers(), saved, fx);
    } else {
      answer(delivery.to(), generation, step, "not in a group of this generation", false, fx);
    }
  }

  void written(AgentEvent.ShardWritten event, Effects<AgentEvent> fx) {
    if (current(event.generation())) {
      (event.to() == Medium.STORAGE ? storage : peers).arrived(event, fx);
    }
  }

  private void answer(
      Medium to,
      Generation generation,
      long step,
      String problem,
      boolean passed,
      Effects<AgentEvent> fx) {
    if (!problem.isEmpty()) {
      fx.note(
          "snapshot.unsent",
          "to=" + to + " step=" + step + " generation=" + generation + " reason=" + problem);
    }
    long newest = passed && files != null ? saved.values().stream().reduce(0L, Math::max) : 0;
    link.tell(new ToMaster.ShardsWritten(node, generation, step, to, problem, passed, newest), fx);
  }

  /**
   * Of a group that has ended, maybe long ago: what is asked for is a matter of this node's memory.
   */
  void salvage(ToAgent.Salvage order, Effects<AgentEvent> fx) {
    fallback.giveWay(fx);
    fx.perform(new AgentAction.Salvage(order, link.terms().job()));
  }

  /** Lost without a link: the master orders it again. */
  void salvaged(AgentEvent.Salvaged event, Effects<AgentEvent> fx) {
    link.tell(new ToMaster.Salvaged(node, event.order(), event.problem()), fx);
  }

  void commit(ToAgent.CommitCheckpoint order, Effects<AgentEvent> fx) {
    fx.perform(
        new AgentAction.CommitCheckpoint(
            order.generation().number(), order.step(), order.shards(), link.terms().job()));
  }

  void committed(AgentEvent.CheckpointCommitted event, Effects<AgentEvent> fx) {
    link.tell(
        new ToMaster.CheckpointCommitted(
            node, new Generation(event.generation()), event.step(), event.problem()),
        fx);
  }

  void list(Effects<AgentEvent> fx) {
    fx.perform(new AgentAction.ListCheckpoints(link.terms().job()));
  }

  void listed(AgentEvent.CheckpointsListed event, Effects<AgentEvent> fx) {
    link.tell(
        new ToMaster.CheckpointsListed(
            node, event.stored(), event.problem(), event.starts(), event.skipped(), event.doubts()),
        fx);
  }

  private boolean current(long generation) {
    return group != null && group.generation().number() == generation;
  }

  private boolean isCommand() {
    return link.terms().job().worker().hasStandIns();
  }

  /** Returns whether the master has the files of the newest group copied, and stored if durable. */
  private boolean isPaced() {
    return files != null;
  }

  /** The local members that save, in rank order. */
  private List<WorkerId> savers() {
    if (isCommand()) {
      return isPaced() ? group.members().stream().map(Member::worker).toList() : List.of();
    }
    var savers = new ArrayList<WorkerId>();
    for (Member member : group.members()) {
      if (saveEvery(savers.size()) > 0 && (sharded() || savers.isEmpty())) {
        savers.add(member.worker());
      }
    }
    return savers;
  }

  private JobSpec.Checkpoint settings() {
    return link.terms().job().checkpoint();
  }

  private final class ToStorage implements Delivery.Port {
    @Override
    public void send(WorkerId worker, long step, Effects<AgentEvent> fx) {
      long generation = group.generation().number();
      if (keepsWhole(group) && !group.start().keepers().contains(node)) {
        storage.arrived(
            new AgentEvent.ShardWritten(worker, generation, step, Medium.STORAGE, "", false), fx);
      } else {
        fx.perform(new AgentAction.Persist(worker, generation, step, keepsWhole(group)));
      }
    }

    @Override
    public void answer(long step, String problem, boolean passed, Effects<AgentEvent> fx) {
      CheckpointDuty.this.answer(Medium.STORAGE, group.generation(), step, problem, passed, fx);
    }
  }

  private final class ToPeers implements Delivery.Port {
    @Override
    public void send(WorkerId worker, long step, Effects<AgentEvent> fx) {
      fx.perform(new AgentAction.Push(worker, group.generation().number(), step, receivers));
    }

    @Override
    public void answer(long step, String problem, boolean passed, Effects<AgentEvent> fx) {
      CheckpointDuty.this.answer(Medium.MEMORY, group.generation(), step, problem, passed, fx);
    }
  }
}
