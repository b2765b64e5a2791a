package dev.muster.master.job.group;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.checkpoint.CheckpointLedger.Choice;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.HostParts;
import dev.muster.master.job.resume.StateChoice;
import dev.muster.master.job.saving.FetchPlan;
import dev.muster.master.job.saving.StorageMap;
import dev.muster.master.job.state.HeldShards;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.TaintedWorkers;
import dev.muster.protocol.Group;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.SkippedBatches;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster.Snapshot;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.IntStream;

/**
 * Which step a new group goes on from, and where its members take the state: from members that hold
 * it, else the newest of memory and storage, else training starts again.
 *
 * <p>A replicated state is read once, by the source, and passed on from there. With a sharded state
 * each member reads its boxes, unless no member has moved and all hold the same step, or what one
 * lacks is held by others.
 */
final class StartChoice {
  /**
   * @param order that forms the group
   * @param saved what is read, null when nothing is
   * @param fetches by node, what lies elsewhere
   */
  record Start(ToAgent.Form order, Choice saved, SortedMap<NodeId, ToAgent.Fetch> fetches) {
    static Start unread(ToAgent.Form order) {
      return new Start(order, null, new TreeMap<>());
    }

    Start without(SkippedBatches batches) {
      return new Start(order.without(batches), saved, fetches);
    }

    Start checking(Map<String, String> changed) {
      return new Start(order.checking(changed), saved, fetches);
    }

    private Start over(List<ToAgent.HostPart> hosts, int saveEvery, List<NodeId> keepers) {
      return new Start(order.over(hosts).saving(saveEvery).keptBy(keepers), saved, fetches);
    }
  }

  private final JobView job;
  private final Fleet fleet;
  private final CheckpointLedger ledger;
  private final StateChoice choice;
  private final StorageMap storages;
  private final HeldShards parts;
  private final TaintedWorkers tainted;
  private final Group group;

  /**
   * @param group that is to begin; its survivors have their ranks of the job's newest group
   */
  StartChoice(
      Group group,
      JobView job,
      Fleet fleet,
      CheckpointLedger ledger,
      StateChoice choice,
      StorageMap storages,
      HeldShards parts,
      TaintedWorkers tainted) {
    this.job = job;
    this.fleet = fleet;
    this.ledger = ledger;
    this.choice = choice;
    this.storages = storages;
    this.parts = parts;
    this.tainted = tainted;
    this.group = group;
  }

  /**
   * @param saveEvery so many steps
   */
  Start choose(int saveEvery) {
    boolean ownGroups = job.spec().worker().ownGroups();
    return state().over(HostParts.of(group, fleet, ownGroups), saveEvery, storages.keepers());
  }

  /** Returns by node what the group would have to fetch. */
  SortedMap<NodeId, ToAgent.Fetch> fetches() {
    return state().fetches();
  }

  private Start state() {
    var live = job.sharded() ? inPlace() : fromMembers();
    var saved = choice.next(this::enough);
    return saved.isPresent() && (ledger.goesBack() || saved.get().point().step() > live.startStep())
        ? fromSaved(saved.get())
        : Start.unread(live);
  }

  /** Returns whether a saved state exists that such a group could read. */
  boolean hasSavedState() {
    return ledger.newest(this::enough).isPresent();
  }

  /** The step that a member holds; -1 if it holds none, or one that may be wrong. */
  private long stepOf(int rank) {
    long held = fleet.stepOf(rank);
    return tainted.isEmpty() ? held : tainted.usable(group.worker(rank), held);
  }

  /**
   * The highest step any member holds wins; with none training starts again. One walk, as there may
   * be 100,000 members: whoever holds a higher step than all before makes these need the job.
   */
  private ToAgent.Form fromMembers() {
    long best = 0;
    int source = -1;
    var need = new ArrayList<Integer>();
    for (int rank = 0; rank < group.worldSize(); rank++) {
      long step = stepOf(rank);
      if (step > best) {
        need.clear();
        IntStream.range(0, rank).forEach(need::add);
        best = step;
        source = rank;
      } else if (step < best) {
        need.add(rank);
      }
    }
    return new ToAgent.Form(group, best, source, best == 0 ? List.of() : List.copyOf(need));
  }

  /**
   * Members that tell who holds which part get what they lack from each other. The shards of others
   * make up a state only where each has stayed what it was.
   */
  private ToAgent.Form inPlace() {
    var shared = parts.newest(group, this::stepOf);
    if (shared.isPresent()) {
      long held = shared.getAsLong();
      var need = IntStream.range(0, group.worldSize()).filter(rank -> stepOf(rank) != held);
      return new ToAgent.Form(group, held, -1, need.boxed().toList());
    }
    long step = stepOf(0);
    boolean whole =
        job.holdsWhole()
            && IntStream.range(0, group.worldSize()).allMatch(rank -> stepOf(rank) == step);
    return new ToAgent.Form(group, whole ? Math.max(0, step) : 0, -1, List.of());
  }

  /**
   * Whether these snapshots of a step are all that the members need, and come to where they are.
   */
  private boolean enough(SortedMap<NodeId, List<Snapshot>> holders) {
    return plan(holders).possible();
  }

  private FetchPlan plan(SortedMap<NodeId, List<Snapshot>> holders) {
    var savedBy = holders.values().iterator().next().getFirst().generation();
    return new FetchPlan(fleet, job.sharded(), group, holders, parts.savedBy(savedBy));
  }

  private Start fromSaved(Choice saved) {
    boolean memory = saved.from() == ToAgent.Medium.MEMORY;
    var plan = memory ? plan(ledger.holders(saved.point())) : null;
    int reader = memory ? plan.source() : storages.reader(group, saved.point());
    var form =
        new ToAgent.Form(
            group,
            saved.point().step(),
            job.sharded() ? -1 : reader,
            IntStream.range(0, group.worldSize()).boxed().toList(),
            new ToAgent.Restore(saved.from(), saved.point().generation()),
            List.of(),
            0,
            List.of(),
            List.of(),
            Map.of(),
            null);
    return new Start(form, saved, memory ? plan.fetches(saved.point()) : new TreeMap<>());
  }
}
