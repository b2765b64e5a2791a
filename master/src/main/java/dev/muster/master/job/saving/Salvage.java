package dev.muster.master.job.saving;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.checkpoint.CheckpointLedger.Point;
import dev.muster.master.checkpoint.Division;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.fleet.Revocation;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/**
 * Brings the newest state that lies whole in the memory of nodes to storage before a job ends
 * without its last step: agents that end take their snapshots along. One step for all ranks,
 * committed once each of its shards is there, and never waited for beyond a limit (DLRover's save
 * at breakpoint).
 *
 * <pre>
 *   idle     a run that trains stops  halting  members come to stand after the same step
 *   idle     the job ends otherwise   census   no member commits further; nodes save and tell what they hold
 *   halting  all stand, or too late   census
 *   census   all told, or too late    writing  the newest whole state that storage lacks; none: over
 *   writing  all shards are there     commit
 *   writing  a node fails             writing  its shards by other holders; without: the next state
 *   commit   done, or failed          writing  another state, or over
 *   writing  no state is left         census   if a node has not told yet
 *   writing  no state is left         pause    a storage that failed may work again; or over
 *   pause    it is over               writing  all that is not on storage once more
 *   any      the limit, asked again   over
 * </pre>
 */
public final class Salvage {
  private static final String LIMIT = "salvage";
  private static final String CENSUS = "salvage/census";
  private static final String PAUSE = "salvage/pause";

  /** Twice as long each time: 15 s in all. Hosts that wait cost more than the last steps. */
  private static final int PAUSES = 4;

  private static final long FIRST_PAUSE_NS = 1_000_000_000L;

  /** Of what the end may take: for the step in flight, and until older snapshots will do. */
  private static final int HALT_SHARE = 4;

  private static final int CENSUS_SHARE = 2;

  /**
   * @param cuts to be written, and what they are taken from
   */
  private record Order(NodeId node, List<ToAgent.Cut> cuts) {}

  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final CheckpointLedger ledger;
  private final StorageMap storages;
  private final transient BiConsumer<NodeId, String> problems;
  private final transient Consumer<Effects<JobEvent>> over;
  private final StepBoundaryHalt standstill;
  private final TreeSet<Point> tried = new TreeSet<>();
  private final SortedMap<Point, TreeSet<NodeId>> failed = new TreeMap<>(); // since the last pause
  private int pauses;
  private boolean paused;
  private final SortedMap<Long, Order> open = new TreeMap<>();
  private Revocation asked; // null: nothing is saved now
  private long limitNs;
  private boolean censusOver;
  private Point point; // on its way; null: none
  private int shards;
  private BitSet written = new BitSet();
  private long ordered; // so many
  private NodeId writer; // the last that has written its shards
  private NodeId committer; // null before all is written

  /**
   * @param problems told why a node could not save its part
   * @param over told once, when nothing more is to be saved
   */
  public Salvage(
      JobView job,
      Fleet fleet,
      AgentCommands orders,
      CheckpointLedger ledger,
      StorageMap storages,
      BiConsumer<NodeId, String> problems,
      Consumer<Effects<JobEvent>> over) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.ledger = ledger;
    this.storages = storages;
    this.problems = problems;
    this.over = over;
    this.standstill = new StepBoundaryHalt(job, fleet, orders, this::census);
  }

  /** Whether there may be something to save. */
  public boolean possible() {
    var spec = job.spec();
    return spec.worker().managed() && spec.checkpoint().persists() && !job.group().isEmpty();
  }

  /**
   * @param trains whether the group does, so that its members can stop after a step
   */
  public void begin(long withinNs, boolean trains, Effects<JobEvent> fx) {
    limitNs = withinNs;
    fx.timer(LIMIT, limitNs, new JobEvent.SalvageOverdue());
    if (trains) {
      standstill.begin(limitNs / HALT_SHARE, fx);
    } else {
      census(fx);
    }
  }

  /** After a change of masters, whose timers are gone: what nodes were told may be lost. */
  public void resume(Effects<JobEvent> fx) {
    standstill.forget(fx);
    fx.timer(LIMIT, limitNs, new JobEvent.SalvageOverdue());
    census(fx);
  }

  /** From now on it takes so long at most. */
  public void limit(long withinNs, Effects<JobEvent> fx) {
    limitNs = withinNs;
    fx.timer(LIMIT, limitNs, new JobEvent.SalvageOverdue());
  }

  private void census(Effects<JobEvent> fx) {
    asked = new Revocation(job.group(), fleet);
    censusOver = false;
    paused = false;
    fx.timer(CENSUS, limitNs / CENSUS_SHARE, new JobEvent.CensusOverdue());
    job.group().nodes().forEach(node -> ask(node, fx));
    goOn(fx);
  }

  private void ask(NodeId node, Effects<JobEvent> fx) {
    if (job.group().spans(node) && fleet.node(node).usable()) {
      orders.send(node, new ToAgent.SaveLast(job.group().generation(), "the job ends"), fx);
    }
  }

  /** Whether members still end the step that they are at. */
  public boolean halts() {
    return standstill.awaited();
  }

  public void halted(ToMaster.Halted halted, Effects<JobEvent> fx) {
    standstill.halted(halted, fx);
  }

  public void haltOverdue(Effects<JobEvent> fx) {
    standstill.end(fx);
  }

  /** Whatever it was to stand after: some member is gone. */
  public void revoked(ToMaster.Revoked revoked, Effects<JobEvent> fx) {
    if (revoked.generation().equals(job.group().generation())) {
      standstill.end(fx);
    }
  }

  /** What the node holds is known. */
  public void lastSaved(ToMaster.LastSaved saved, Effects<JobEvent> fx) {
    if (asked != null && saved.generation().equals(job.group().generation())) {
      asked.acknowledged().add(saved.node());
      goOn(fx);
    }
  }

  public void censusOverdue(Effects<JobEvent> fx) {
    censusOver = true;
    goOn(fx);
  }

  /** Begins to write once all nodes have told what they hold, or that is overdue. */
  public void goOn(Effects<JobEvent> fx) {
    if (asked != null && point == null && (censusOver || asked.answered())) {
      next(fx);
    }
  }

  private void next(Effects<JobEvent> fx) {
    point = null;
    committer = null;
    open.clear();
    for (var candidate : storages.leavesOutFiles(job) ? List.<Point>of() : ledger.unstored()) {
      if (!tried.contains(candidate) && begins(candidate, fx)) {
        return;
      }
    }
    if (!asked.answered()) {
      return; // what is not told yet may be newer
    }
    boolean failedNewer = ledger.unstored().stream().anyMatch(failed::containsKey);
    if (failedNewer && pauses < PAUSES) {
      pause(fx);
    } else if (!paused) {
      end(fx);
    }
  }

  /** What was tried is tried again, newest first: an older state may be on storage by now. */
  private void pause(Effects<JobEvent> fx) {
    if (paused) {
      return;
    }
    paused = true;
    long ns = FIRST_PAUSE_NS << pauses++;
    fx.note(
        "salvage.pause",
        "no newer step was saved; retrying in %d s (%d of %d)"
            .formatted(ns / FIRST_PAUSE_NS, pauses, PAUSES));
    fx.timer(PAUSE, ns, new JobEvent.SalvageRetry());
  }

  /** What is tried again fails for the same reason, mostly: it is told once. */
  private void tell(String what, String text, Effects<JobEvent> fx) {
    if (pauses == 0) {
      fx.note("salvage." + what, text);
    }
  }

  public void retry(Effects<JobEvent> fx) {
    paused = false;
    tried.removeAll(failed.keySet());
    failed.clear();
    goOn(fx);
  }

  private boolean begins(Point candidate, Effects<JobEvent> fx) {
    var holders = holders(candidate);
    var cuts =
        keptWhole(Division.shards(holders))
            ? wholeOnEachStorage(holders)
            : Division.of(holders, job.sharded(), new BitSet());
    cuts.ifPresent(all -> {
      tried.add(candidate);
      point = candidate;
      shards = Division.shards(holders);
      written = new BitSet();
      tell(
          "begun",
          "step %d of generation %s is being saved from the memory of %d nodes before the job ends"
              .formatted(point.step(), point.generation(), all.size()),
          fx);
      order(all, fx);
    });
    return cuts.isPresent();
  }

  private boolean keptWhole(int shardsOfState) {
    return shardsOfState == 1 && !storages.isShared();
  }

  private Optional<SortedMap<NodeId, List<ToAgent.Cut>>> wholeOnEachStorage(
      SortedMap<NodeId, List<ToMaster.Snapshot>> holders) {
    SortedMap<NodeId, List<ToAgent.Cut>> cuts = new TreeMap<>();
    storages.oneOfEach(holders.keySet()).forEach(n -> cuts.put(n, List.of(new ToAgent.Cut(0, 0))));
    return Optional.of(cuts).filter(all -> !all.isEmpty());
  }

  private SortedMap<NodeId, List<ToMaster.Snapshot>> holders(Point of) {
    var holders = ledger.holders(of);
    var without = failed.getOrDefault(of, new TreeSet<>());
    holders.keySet().removeIf(node -> without.contains(node) || !fleet.node(node).usable());
    return holders;
  }

  private void order(SortedMap<NodeId, List<ToAgent.Cut>> cuts, Effects<JobEvent> fx) {
    cuts.forEach((node, ofNode) -> {
      open.put(++ordered, new Order(node, ofNode));
      send(ordered, fx);
    });
  }

  private void send(long number, Effects<JobEvent> fx) {
    var order = open.get(number);
    orders.send(
        order.node(),
        new ToAgent.Salvage(
            number, point.generation(), point.step(), shards, order.cuts(), keptWhole(shards)),
        fx);
  }

  public void salvaged(ToMaster.Salvaged message, Effects<JobEvent> fx) {
    var order = open.remove(message.order());
    if (order == null) {
      return; // of a state that was given up, or told again
    }
    if (message.problem().isEmpty()) {
      order.cuts().forEach(cut -> written.set(cut.shard()));
      writer = message.node();
      considerWritten(fx);
    } else {
      tell(
          "unwritten",
          "node %s cannot write its shards of step %d: %s"
              .formatted(message.node(), point.step(), message.problem()),
          fx);
      problems.accept(message.node(), message.problem());
      failedAt(message.node());
      divideRest(fx);
    }
  }

  private void failedAt(NodeId node) {
    failed.computeIfAbsent(point, p -> new TreeSet<>()).add(node);
  }

  private void considerWritten(Effects<JobEvent> fx) {
    if (written.cardinality() == shards && open.isEmpty()) {
      commit(fx);
    }
  }

  /** What nobody writes any more goes to other holders; a state that has none is given up. */
  private void divideRest(Effects<JobEvent> fx) {
    var settled = (BitSet) written.clone();
    open.values().forEach(order -> order.cuts().forEach(cut -> settled.set(cut.shard())));
    var cuts = Division.of(holders(point), job.sharded(), settled);
    if (keptWhole(shards) && !settled.isEmpty()) {
      considerWritten(fx); // another storage has the checkpoint, or will have
    } else if (cuts.isPresent()) {
      order(cuts.get(), fx);
    } else {
      giveUp("some of its shards are lost", fx);
    }
  }

  private void giveUp(String why, Effects<JobEvent> fx) {
    tell(
        "failed",
        "step %d of generation %s cannot be saved to storage: %s"
            .formatted(point.step(), point.generation(), why),
        fx);
    next(fx);
  }

  /** By any node that sees the storage to which the shards were written. */
  private void commit(Effects<JobEvent> fx) {
    committer =
        fleet.nodes().stream()
            .filter(Node::usable)
            .map(node -> node.id)
            .filter(node -> storages.share(node, writer))
            .findFirst()
            .orElse(null);
    if (committer != null) {
      ledger.salvages(point);
      orders.send(
          committer, new ToAgent.CommitCheckpoint(point.generation(), point.step(), shards), fx);
    }
  }

  /** The ledger knows it already; also one that was ordered before the job was to end. */
  public void committed(ToMaster.CheckpointCommitted message, Effects<JobEvent> fx) {
    if (point == null || !point.equals(new Point(message.step(), message.generation()))) {
      return;
    }
    if (message.problem().isEmpty()) {
      next(fx);
    } else if (committer != null) {
      problems.accept(message.node(), message.problem());
      failedAt(message.node());
      giveUp("node %s: %s".formatted(message.node(), message.problem()), fx);
    }
  }

  /** What it was told, or has told, may have been lost with its link. */
  public void nodeBack(NodeId node, Effects<JobEvent> fx) {
    standstill.nodeBack(node, fx);
    if (asked == null) {
      return;
    }
    ask(node, fx);
    if (point != null && committer == null && (written.cardinality() < shards || !open.isEmpty())) {
      holdsStill(node, fx);
    } else if (point != null && (committer == null || committer.equals(node))) {
      commit(fx);
    }
  }

  private void holdsStill(NodeId node, Effects<JobEvent> fx) {
    var held = holders(point).getOrDefault(node, List.of());
    var numbers = numbers(node);
    boolean all =
        numbers.stream()
            .flatMap(number -> open.get(number).cuts().stream())
            .allMatch(cut -> held.stream().anyMatch(s -> s.shard() == cut.snapshot()));
    if (all) {
      numbers.forEach(number -> send(number, fx));
    } else {
      numbers.forEach(open::remove);
      divideRest(fx);
    }
  }

  private List<Long> numbers(NodeId node) {
    return open.entrySet().stream()
        .filter(e -> e.getValue().node().equals(node))
        .map(Map.Entry::getKey)
        .toList();
  }

  /** It is given up, and its memory with it. */
  public void nodeGone(NodeId node, Effects<JobEvent> fx) {
    standstill.end(fx);
    if (asked == null) {
      return;
    }
    var numbers = numbers(node);
    numbers.forEach(open::remove);
    if (point == null) {
      goOn(fx);
    } else if (!numbers.isEmpty()) {
      divideRest(fx);
    } else if (node.equals(committer)) {
      commit(fx);
    }
  }

  public void overdue(Effects<JobEvent> fx) {
    if (asked != null || standstill.awaited()) {
      fx.note(
          "salvage.overdue",
          "%s is not on storage after %.1f s, the job ends without it"
              .formatted(
                  point == null ? "the state in memory" : "step " + point.step(), limitNs / 1e9));
      end(fx);
    }
  }

  /** Nobody waits for it any longer. */
  public void end(Effects<JobEvent> fx) {
    abandon(fx);
    over.accept(fx);
  }

  /** Without a word: the job goes on, and what is still told of this decides nothing. */
  public void abandon(Effects<JobEvent> fx) {
    standstill.forget(fx);
    fx.cancel(LIMIT);
    fx.cancel(CENSUS);
    fx.cancel(PAUSE);
    forget();
  }

  /** Another end of the job may come to save again. */
  private void forget() {
    asked = null;
    point = null;
    committer = null;
    open.clear();
    tried.clear();
    failed.clear();
    pauses = 0;
    paused = false;
  }
}
