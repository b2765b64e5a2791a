package dev.muster.master.job.state;

import dev.muster.master.checkpoint.Cadence;
import dev.muster.master.checkpoint.CopyCadence;
import dev.muster.master.checkpoint.FailureRate;
import dev.muster.master.checkpoint.Interval.Cost;
import dev.muster.master.checkpoint.Interval.Tier;
import dev.muster.master.checkpoint.RoundCosts;
import dev.muster.master.checkpoint.SaveBudget;
import dev.muster.master.checkpoint.SaveInterval;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.RollCall;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.stream.LongStream;

/**
 * Sets the number of steps between two snapshots: as configured, or chosen whenever all nodes of
 * the group have reported the cost of a save. All inputs are journaled events.
 */
public final class SavePacing {
  private final JobView job;
  private final AgentCommands orders;
  private final FailureRisk risk;
  private final HeldShards parts;
  private int every;
  private int longest; // the longest interval of this generation
  private int ordered; // the interval last ordered since the group was formed; 0: none
  private RollCall told; // nodes that reported since the last choice; null: none has
  private long blockedNs;
  private long stepNs;
  private long snapshotNs; // the cost behind the newest choice
  private long chosenAtStep;

  /** Creates the pacing of one job. */
  public SavePacing(JobView job, AgentCommands orders, FailureRisk risk, HeldShards parts) {
    this.job = job;
    this.orders = orders;
    this.risk = risk;
    this.parts = parts;
    this.every = chosen() ? SaveInterval.FIRST : job.spec().checkpoint().memoryEvery();
    this.longest = every;
  }

  private boolean chosen() {
    return job.spec().checkpoint().memoryEvery() == JobSpec.Checkpoint.AUTO;
  }

  /** Steps between two saves of a group that forms now; 0: none. */
  public int every() {
    return every;
  }

  /** All steps that are multiples of this are saved by all members of the group. */
  public int common() {
    return longest;
  }

  /** A new group is formed. */
  public void formed() {
    longest = every;
    ordered = 0;
    forget();
  }

  /**
   * Continues with a group whose members were told an interval by earlier masters.
   *
   * @param last the last interval that the members got, which may have been a single step to save
   * @param first the interval with which the group began
   */
  public void adopt(int last, int first) {
    if (chosen()) {
      every = Integer.bitCount(last) == 1 ? last : first;
    }
    formed();
    ordered = every;
  }

  /** Repeats the interval, which may have been lost with the node's link. */
  public void nodeBack(NodeId node, Effects<JobEvent> fx) {
    if (ordered > 0) {
      orders.send(node, new ToAgent.SaveEvery(job.group().generation(), ordered), fx);
    }
  }

  private void forget() {
    told = null;
    blockedNs = 0;
    stepNs = 0;
  }

  /** Records what a save cost one node, and chooses the interval once all nodes have reported. */
  public void told(ToMaster.SaveCost cost, Effects<JobEvent> fx) {
    boolean current = cost.generation().equals(job.group().generation());
    if (!chosen() || !current || job.phase() != Phase.TRAINING) {
      return;
    }
    told = told == null ? new RollCall(job.group()) : told;
    told.add(cost.node());
    blockedNs = Math.max(blockedNs, cost.blockedNs());
    stepNs = Math.max(stepNs, cost.stepNs());
    if (told.complete()) {
      choose(fx);
    }
  }

  /** Only members of a sharded state have to agree on a step before they save it. */
  public boolean canAlsoAt(long step) {
    return !job.sharded() && step <= Integer.MAX_VALUE / 2;
  }

  /** The members save this step, too; {@link #orderInterval} follows. */
  public void alsoAt(long step, Effects<JobEvent> fx) {
    order(Math.toIntExact(step), fx); // as an interval, which is replaced before its next multiple
  }

  /** Tells the members the regular interval. */
  public void orderInterval(Effects<JobEvent> fx) {
    order(every, fx);
  }

  private void order(int steps, Effects<JobEvent> fx) {
    ordered = steps;
    orders.send(job.group(), new ToAgent.SaveEvery(job.group().generation(), steps), fx);
  }

  /** Returns whether saving follows the overhead budget, as it does for scripts. */
  public boolean hasBudget() {
    return job.spec().worker().script();
  }

  private SaveBudget budget() {
    return SaveBudget.of(job.spec().checks().budget(), job.sharded(), copies());
  }

  private boolean copies() {
    return job.sharded() && job.spec().checkpoint().copied() && job.group().nodes().size() > 1;
  }

  /** Returns how often snapshots go to other hosts, unless the user has set that. */
  public Cadence copyCadence(RoundCosts costs, FailureRate failures) {
    return CopyCadence.decide(costs, snapshotNs, job.spec().checks().budget(), failures);
  }

  /** Returns the shortest time between two checkpoints that the budget allows. */
  public long betweenRoundsNs(RoundCosts costs, FailureRate failures) {
    return hasBudget() ? budget().betweenRoundsNs(costs, snapshotNs, failures) : 0;
  }

  /** Returns whether a longer interval has dropped the snapshot of this step. */
  public boolean dropped(long step) {
    return hasBudget() && step > chosenAtStep && step % every != 0;
  }

  /** Returns whether some rank holds a part of the state that no other rank has. */
  boolean lacksReplicas() {
    return job.sharded() && !parts.replicated();
  }

  private SaveInterval decide(Cost cost, FailureRate rate) {
    if (hasBudget()) {
      int fewest = lacksReplicas() ? 1 : SaveInterval.decide(cost, rate, every).steps();
      return budget().interval(cost, rate, fewest, longestNs());
    }
    return lacksReplicas()
        ? SaveInterval.withoutReplicas(cost, rate, every)
        : SaveInterval.decide(cost, rate, every);
  }

  /**
   * Copies need a snapshot each, and so do checkpoints whose interval the user has set. The first
   * cost is an estimate, which only a snapshot can correct.
   */
  private long longestNs() {
    return LongStream.of(job.spec().checkpoint().persistNs(), copies() ? betweenCopiesNs() : 0)
        .filter(ns -> ns > 0)
        .reduce(snapshotNs == 0 ? SaveBudget.FIRST_SNAPSHOT_MAX_NS : Cadence.MAX_NS, Math::min);
  }

  private long betweenCopiesNs() {
    long setNs = job.spec().checkpoint().copyNs();
    long costNs = snapshotNs == 0 ? 0 : blockedNs;
    return setNs == JobSpec.Checkpoint.AUTO
        ? CopyCadence.snapshotsApartNs(costNs, job.spec().checks().budget())
        : setNs;
  }

  private void choose(Effects<JobEvent> fx) {
    var cost = new Cost(blockedNs, risk.restartNs(), stepNs);
    var rate = risk.rate(Tier.MEMORY, fx.nowNs());
    final var choice = decide(cost, rate);
    snapshotNs = blockedNs;
    if (hasBudget()) {
      longest = every; // all nodes have saved since this interval was ordered
    }
    forget();
    if (choice.steps() != every) {
      every = choice.steps();
      chosenAtStep = job.committedStep();
      longest = Math.max(longest, every);
      fx.note(
          "snapshots.interval", "snapshots every %d steps: %s".formatted(every, choice.reason()));
      order(every, fx);
    }
  }
}
