package dev.muster.master.job.saving;

import dev.muster.master.checkpoint.Interval.Tier;
import dev.muster.master.job.fleet.RollCall;
import dev.muster.master.job.state.FailureRisk;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.SavePacing;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * One snapshot after the other on its way from all nodes of the group to one medium: a step that is
 * still to come is named, each node sends its shards of it. No round begins before the one before
 * has ended, so the newest step that all have sent is never given up for one that only some have.
 *
 * <pre>
 *   idle     due                      ordered    every node: send step s
 *   ordered  a node is past s         ordered    a step twice as far ahead
 *   ordered  all have sent            idle       the port goes on
 *   ordered  a problem, or the end of the group   idle   with the next one due
 * </pre>
 *
 * <p>A script that times its own saves names no step ahead. Each round then waits for any step
 * after the last one that was sent, and takes the step that a node reports as its newest.
 */
public final class Rounds {
  /** What differs between the media. */
  interface Port {
    /** In words and as the key of the timer. */
    String name();

    /** Between two rounds; 0: there are none; {@link JobSpec.Checkpoint#AUTO}: as measured. */
    long intervalNs();

    Tier tier();

    JobEvent due();

    /** These nodes of the group are to send a step. */
    void order(List<NodeId> nodes, Generation generation, long step, Effects<JobEvent> fx);

    /** All nodes have sent the step; {@link Rounds#end} ends the round. */
    void sent(Round round, Effects<JobEvent> fx);

    /** The round is over, whether or not its step has arrived. */
    default void over(Effects<JobEvent> fx) {}

    /** Returns the step to send, when the next snapshot is of this one. */
    default long stepFrom(long next) {
      return next;
    }
  }

  /** What the master knows of the steps is at most a few beats old. */
  private static final int BEATS_AHEAD = 4;

  /** Who asks for a checkpoint waits no longer for a snapshot when there is one. */
  private static final long SOON_NS = 5_000_000_000L;

  private static final String WANTED = "/wanted";

  /**
   * @param marginSteps how far ahead of the newest known step it was named
   */
  record Round(Generation generation, long step, long marginSteps, long sinceNs) {
    boolean is(Generation other, long otherStep) {
      return step == otherStep && generation.equals(other);
    }
  }

  private final JobView job;
  private final SavePacing saves;
  private final Port port;
  private final Pacing pacing;
  private Round round; // null: none is under way
  private RollCall sent;
  private long trainingSinceNs;
  private long trainingSinceStep;
  private long lead; // of the snapshots' numbers over the steps that the script reports
  private boolean extra; // the members save this one for the round alone
  private transient boolean isWanted;
  private boolean lateTold; // of this round
  private boolean toComeTold;
  private String failureTold = ""; // without its numbers; empty: the newest round arrived
  private long arrivedStep; // newest
  private long arrivedNs = Long.MAX_VALUE; // begin of the newest that has arrived, or of training

  /**
   * @param saves how often there is a snapshot to send
   */
  Rounds(JobView job, SavePacing saves, FailureRisk risk, Port port) {
    this.job = job;
    this.saves = saves;
    this.port = port;
    this.pacing = new Pacing(job, saves, risk, port.name(), port.tier());
  }

  /**
   * The group trains. The time that groups before it have trained counts: where none lasts for an
   * interval, a round is made all the same.
   */
  public void start(Effects<JobEvent> fx) {
    lead = 0;
    arrivedStep = followsScript() ? 0 : arrivedStep;
    trainingSinceNs = fx.nowNs();
    trainingSinceStep = position();
    arrivedNs = Math.min(arrivedNs, trainingSinceNs); // also after one of another host's clock
    pacing.start(fx);
    arm(trainingSinceNs - arrivedNs, fx);
  }

  /**
   * @param passedNs since the last round began
   */
  private void arm(long passedNs, Effects<JobEvent> fx) {
    if (followsScript()) {
      follow(arrivedStep + 1, fx);
      return;
    }
    long intervalNs = paced() ? pacing.chosenNs(fx) : port.intervalNs();
    if (intervalNs > 0) {
      long settledNs = Math.min(intervalNs, BEATS_AHEAD * job.config().beatNs());
      fx.timer(port.name(), Math.max(settledNs, intervalNs - passedNs), port.due());
    }
  }

  /**
   * Returns the newest committed step, as snapshots count. Those of a framework's files count on
   * through the trainings of a script, whose reported steps begin at 1 in each.
   */
  private long position() {
    return job.committedStep() + lead;
  }

  private boolean followsScript() {
    return job.restartsAsWhole() && !job.files().durable();
  }

  /** The script writes to storage by itself, and may have no snapshots at all. */
  private void follow(long step, Effects<JobEvent> fx) {
    if (job.files().used() && port.tier() == Tier.MEMORY && port.intervalNs() != 0) {
      round = new Round(job.group().generation(), step, 0, fx.nowNs());
      sent = new RollCall(job.group());
      orderAll(step, fx);
    }
  }

  private boolean paced() {
    return !followsScript() && port.intervalNs() == JobSpec.Checkpoint.AUTO;
  }

  /** The group is over; what its nodes send is of no matter. */
  public void stop(Effects<JobEvent> fx) {
    round = null;
    extra = false; // the next group saves as often as it is told
    release(fx);
    pacing.stop();
    fx.cancel(port.name());
  }

  /** Another master took over the group, which trains on: the timers of the former are gone. */
  public void masterReplaced(Effects<JobEvent> fx) {
    arm(Math.max(0, fx.nowNs() - arrivedNs), fx);
  }

  /** What the node was told, or has told, may have been lost with its link. */
  public void nodeBack(NodeId node, Effects<JobEvent> fx) {
    if (round != null && !sent.has(node)) {
      port.order(List.of(node), round.generation, round.step, fx);
    }
  }

  /** The one that all nodes have sent, and that has not ended. */
  Optional<Round> arrived() {
    return Optional.ofNullable(round).filter(_ -> sent.complete());
  }

  public void due(Effects<JobEvent> fx) {
    if (job.phase() != Phase.TRAINING) {
      return;
    }
    if (isDropped() && isWanted) {
      now(fx);
    } else if (isDropped()) {
      round = null;
    }
    if (isWanted && round != null) {
      arm(0, fx);
      if (round.step > position()) {
        keep(fx);
      } else {
        release(fx); // its snapshot exists, and five seconds of writing are not late
      }
      return;
    }
    long earlyNs = round == null && paced() && saves.hasBudget() ? earlyNs(fx) : 0;
    if (earlyNs > SOON_NS) {
      fx.timer(port.name(), earlyNs, port.due());
      return;
    }
    arm(0, fx);
    if (round == null) {
      order(marginSteps(fx.nowNs()), fx);
    } else {
      waits(fx);
    }
  }

  /** Returns whether a longer interval has taken the snapshot that the round waits for. */
  private boolean isDropped() {
    return round != null
        && !extra
        && round.step < job.spec().lastStep()
        && saves.dropped(round.step);
  }

  /** Somebody waits for the round under way, so it moves to a later step if its own is dropped. */
  void keep(Effects<JobEvent> fx) {
    isWanted = round != null && saves.hasBudget();
    if (isWanted) {
      fx.timer(port.name() + WANTED, SOON_NS, port.due());
    }
  }

  private void release(Effects<JobEvent> fx) {
    if (isWanted) {
      isWanted = false;
      fx.cancel(port.name() + WANTED);
    }
  }

  /**
   * The cost of saving may have become known since the timer was set. A round also begins only
   * shortly before its snapshot, because the steps until then would blur its measured cost.
   */
  private long earlyNs(Effects<JobEvent> fx) {
    long nowNs = fx.nowNs();
    long steps = nextSave(marginSteps(nowNs)) - position() - marginSteps(nowNs);
    long untilSaveNs = stepsPerNs(nowNs) > 0 ? (long) (steps / stepsPerNs(nowNs)) : 0;
    return Math.max(pacing.chosenNs(fx) - (nowNs - arrivedNs), untilSaveNs / 2);
  }

  /** Says why none begins although one is due: once for a round, and once for steps to come. */
  private void waits(Effects<JobEvent> fx) {
    boolean toCome = round.step > position();
    if (toCome ? !toComeTold : !lateTold) {
      toComeTold |= toCome;
      lateTold |= !toCome;
      fx.note(port.name() + ".slow", port.name() + ": " + (toCome ? toCome() : late(fx.nowNs())));
    }
  }

  private String toCome() {
    return "waiting for step %d: snapshots are taken every %d steps and cannot be sent more often"
        .formatted(round.step, every());
  }

  private String late(long nowNs) {
    var missing = sent.missing();
    return "step %d is still being saved %.0f s after it was requested, so the next one waits: %s"
        .formatted(
            round.step,
            (nowNs - round.sinceNs) / 1e9,
            missing.isEmpty() ? "all nodes have sent it" : "missing from nodes=" + missing);
  }

  /** The step that is on its way, or will be soon. */
  OptionalLong underWaySoon(long nowNs) {
    return round == null || isDropped() || isFarOff(round.step, nowNs)
        ? OptionalLong.empty()
        : OptionalLong.of(round.step);
  }

  long lastRoundNs() {
    return pacing.lastRoundNs();
  }

  /** The step that is on its way. */
  public OptionalLong underWay() {
    return round == null ? OptionalLong.empty() : OptionalLong.of(round.step);
  }

  /**
   * Begins a round beside those that are due by time, unless the last step comes first. Where the
   * next snapshot is far off, the members make one for it; of a sharded state the newest one goes,
   * since they all have to agree when they save.
   */
  OptionalLong now(Effects<JobEvent> fx) {
    long marginSteps = marginSteps(fx.nowNs());
    long there = position() / every() * every();
    boolean unsent = there > Math.max(job.startStep(), arrivedStep);
    boolean farOff = isFarOff(nextSave(marginSteps), fx.nowNs());
    if (farOff && saves.canAlsoAt(position() + marginSteps)) {
      extra = true;
      // A script's ranks pass the order on to each other only when they next compare replicas.
      order(Math.max(1, (marginSteps - 1) * (saves.hasBudget() ? 3 : 2) / 2), fx);
    } else if (farOff && unsent) {
      begin(there, marginSteps, fx);
      orderAll(there, fx);
    } else {
      order(marginSteps, fx);
    }
    return underWay();
  }

  private int every() {
    return saves.common();
  }

  /**
   * Steps that may be made before all agents have read an order. Of a group that has just begun
   * little is known; who is past the step then says so.
   */
  private long marginSteps(long nowNs) {
    double steps = Math.max(0, stepsPerNs(nowNs)) * BEATS_AHEAD * job.config().beatNs();
    return (long) Math.ceil(steps) + 1;
  }

  private double stepsPerNs(long nowNs) {
    return (position() - trainingSinceStep)
        / (double) Math.max(job.config().beatNs(), nowNs - trainingSinceNs);
  }

  private boolean isFarOff(long step, long nowNs) {
    return (step - position()) / stepsPerNs(nowNs) > SOON_NS;
  }

  private long nextSave(long marginSteps) {
    return Math.ceilDiv(position() + marginSteps, every()) * every();
  }

  private void order(long marginSteps, Effects<JobEvent> fx) {
    long step = extra ? position() + marginSteps : port.stepFrom(nextSave(marginSteps));
    if (step < job.spec().lastStep()) { // the last one needs no order
      begin(step, marginSteps, fx);
      if (extra) {
        saves.alsoAt(step, fx);
      }
      orderAll(step, fx);
    } else {
      over(fx);
    }
  }

  private void orderAll(long step, Effects<JobEvent> fx) {
    port.order(job.group().nodes(), round.generation, step, fx);
  }

  /** Also without an order: nodes send the last step by themselves. */
  void begin(long step, long marginSteps, Effects<JobEvent> fx) {
    if (round == null) { // otherwise the same one goes on with another step
      pacing.roundBegins(fx);
      lateTold = false;
    }
    round = new Round(job.group().generation(), step, marginSteps, fx.nowNs());
    sent = new RollCall(job.group());
  }

  boolean isOf(Generation generation, long step) {
    return round != null && round.is(generation, step);
  }

  public void told(ToMaster.ShardsWritten message, Effects<JobEvent> fx) {
    if (!isOf(message.generation(), message.step())) {
      return;
    }
    if (message.passed() && followsScript()) {
      follow(Math.max(round.step + 1, message.newestSaved()), fx);
    } else if (message.passed()) {
      lead += Math.max(0, message.newestSaved() - position());
      order(2 * round.marginSteps, fx);
    } else if (!message.problem().isEmpty()) {
      failed("node %s: %s".formatted(message.node(), message.problem()), fx);
    } else {
      sent.add(message.node());
      if (sent.complete()) {
        port.sent(round, fx);
      }
    }
  }

  /** Told once: a disk that is full for a night fails at every round. */
  void failed(String why, Effects<JobEvent> fx) {
    var failure = why.replaceAll("[0-9]+", "");
    if (!failure.equals(failureTold)) {
      failureTold = failure;
      fx.note(
          port.name() + ".failed",
          ("%s: step %d of generation %s did not arrive: %s; earlier steps are kept,"
                  + " and saving is retried with later steps")
              .formatted(port.name(), round.step, round.generation, why));
    }
    long step = round.step;
    over(fx);
    pacing.start(fx);
    if (followsScript()) {
      follow(step + 1, fx);
    }
  }

  private void over(Effects<JobEvent> fx) {
    round = null;
    release(fx);
    port.over(fx);
    if (extra) {
      extra = false;
      saves.orderInterval(fx);
    }
  }

  /** Ends the round; how long it took, s. What it cost moves the next one. */
  double end(Effects<JobEvent> fx) {
    long tookNs = fx.nowNs() - round.sinceNs;
    if (!followsScript()) {
      pacing.roundArrived(round.step - lead, fx);
    }
    arrivedStep = round.step;
    failureTold = "";
    arrivedNs = round.sinceNs;
    over(fx);
    if (followsScript() || paced() && position() < job.spec().lastStep()) {
      arm(tookNs, fx);
    }
    return tookNs / 1e9;
  }
}
