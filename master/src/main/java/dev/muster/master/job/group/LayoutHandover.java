package dev.muster.master.job.group;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.checkpoint.CheckpointLedger.Point;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Revocation;
import dev.muster.master.job.state.HeldShards;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.StatusLine;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.JobDetail.Doing;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * Between two groups of different layouts: ranks lose the parts that they hold there. So members
 * that hold the newest state together first save it in the memory of their hosts, from where the
 * next ones read what they need. So they do before some of them rest.
 */
public final class LayoutHandover {
  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final CheckpointLedger ledger;
  private final HeldShards parts;
  private final LayoutChoice layouts;
  private final StatusLine status;
  private Generation begun = Generation.NONE; // whose members were asked
  private Revocation asked; // null: they hold no whole state
  private long step; // that they hold
  private long untilNs;

  /** Creates the handover for the groups of one job. */
  public LayoutHandover(
      JobView job,
      Fleet fleet,
      AgentCommands orders,
      CheckpointLedger ledger,
      HeldShards parts,
      LayoutChoice layouts,
      StatusLine status) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.ledger = ledger;
    this.parts = parts;
    this.layouts = layouts;
    this.status = status;
  }

  /** What members have told a former master, this one has to ask again. */
  void masterReplaced() {
    begun = Generation.NONE;
  }

  /**
   * Whether a group of so many can form now; {@link JobEvent.Recheck} follows otherwise, or the
   * answer of a node.
   */
  boolean done(int ranks, Effects<JobEvent> fx) {
    int former = job.group().worldSize();
    if (former == 0 || !job.sharded() || !layouts.differ(former, ranks)) {
      return true;
    }
    return answered(fx) && saved(fx);
  }

  /** Has the members save their parts; whether they are through with it, or have stalled. */
  boolean answered(Effects<JobEvent> fx) {
    return answered("another layout", fx);
  }

  /** Like {@link #answered(Effects)}, and shows the purpose of the save in the job's status. */
  boolean answered(String purpose, Effects<JobEvent> fx) {
    if (!job.isNewest(begun)) {
      begin(fx);
    }
    if (asked != null && !asked.answered() && fx.nowNs() < untilNs) {
      status.says(Doing.REGROUPING, "members are saving their shards for " + purpose, fx);
      fx.timer("handover", untilNs - fx.nowNs(), new JobEvent.Recheck());
      return false;
    }
    return true;
  }

  /** Members of that group make progress with their saves, so their time begins again. */
  void savesGoOn(Generation generation, Effects<JobEvent> fx) {
    if (generation.equals(begun) && fx.nowNs() < untilNs) {
      untilNs = fx.nowNs() + job.spec().startTimeoutNs();
    }
  }

  /** Once they have {@link #answered}: whether no step is lost when members give their parts up. */
  boolean safe() {
    boolean stored = ledger.newestStored().filter(point -> point.step() >= step).isPresent();
    boolean lost = heldStep() < step; // some have died since
    return asked == null || stored || lost || ledger.goesBack() || ledger.discards() || inMemory();
  }

  private void begin(Effects<JobEvent> fx) {
    begun = job.group().generation();
    step = heldStep();
    asked = step > 0 ? new Revocation(job.group(), fleet) : null;
    untilNs = fx.nowNs() + job.spec().startTimeoutNs();
    if (asked != null) {
      job.group().nodes().forEach(node -> ask(node, fx));
    }
  }

  /** The newest step of which living members hold all parts; 0: of none. */
  private long heldStep() {
    if (!job.sharded()) {
      return Math.max(0, fleet.newestStep());
    }
    var group = job.group();
    boolean all = fleet.count().survivors() == group.worldSize();
    long first = fleet.stepOf(0);
    boolean whole =
        job.holdsWhole()
            && all
            && IntStream.range(0, group.worldSize()).allMatch(rank -> fleet.stepOf(rank) == first);
    return parts
        .newest(group, rank -> fleet.survives(rank) ? fleet.stepOf(rank) : 0)
        .orElse(whole ? first : 0);
  }

  private void ask(NodeId node, Effects<JobEvent> fx) {
    if (fleet.node(node).usable()) {
      orders.send(node, new ToAgent.SaveLast(begun, "the group continues in another layout"), fx);
    }
  }

  /** What the node was told, or has told, may have been lost with its link. */
  void nodeBack(NodeId node, Effects<JobEvent> fx) {
    if (asked != null && job.isNewest(begun) && asked.misses(node)) {
      ask(node, fx);
    }
  }

  /**
   * The node has saved what its members held.
   *
   * @return whether that was asked for here
   */
  boolean told(ToMaster.LastSaved saved) {
    boolean awaited = asked != null && job.isNewest(begun) && saved.generation().equals(begun);
    if (awaited) {
      asked.acknowledged().add(saved.node());
    }
    return awaited;
  }

  /** No step that members still hold together is given up for the sake of a layout. */
  private boolean saved(Effects<JobEvent> fx) {
    if (safe() || layouts.stays()) {
      return true;
    }
    layouts.stay(job.group().worldSize());
    fx.note(
        "layout.stays",
        "step %d could not be saved for another layout: the job keeps that of generation %s"
            .formatted(step, begun));
    fx.timer("handover", 0, new JobEvent.Recheck());
    return false;
  }

  /** Whether hosts have all parts of the step. */
  private boolean inMemory() {
    var held =
        ledger.holders(new Point(step, begun)).values().stream().flatMap(List::stream).toList();
    if (!job.sharded()) {
      return !held.isEmpty();
    }
    int shards = held.isEmpty() ? 0 : held.getFirst().shards();
    var told = parts.savedBy(begun);
    var partOf = told.size() == shards ? told : IntStream.range(0, shards).boxed().toList();
    return shards > 0
        && held.stream()
            .map(snapshot -> partOf.get(snapshot.shard()))
            .collect(Collectors.toSet())
            .containsAll(partOf);
  }
}
