package dev.muster.worker.runtime;

import dev.muster.collectives.Communicator;
import dev.muster.collectives.GroupRevokedException;
import dev.muster.protocol.local.ControlPage;
import dev.muster.protocol.local.ControlPage.Phase;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.worker.FencedException;
import dev.muster.worker.Step;
import dev.muster.worker.Trainer;
import dev.muster.worker.checks.StepChecks;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * The steps of one generation on one rank: compute, agree, apply. Nothing stands between a
 * successful agreement and the update but the log line that witnesses it: a step that any rank may
 * have applied is applied by all, also when the group is revoked meanwhile (ULFM: revoke, agree,
 * shrink).
 */
final class StepLoop {
  /** Somebody may end the group without a word to this worker. */
  private static final long LOOK_MS = 100;

  private final AgentContact agent;
  private final ControlPage page;
  private final Communicator communicator;
  private final Replica replica;
  private final Loader loader;
  private final Saver saver;
  private final StepChecks checks;
  private final Throughput throughput;
  private final LossWatch losses;
  private boolean stepped;
  private ToWorker.Halt answered; // since the newest step

  StepLoop(
      AgentContact agent,
      Communicator communicator,
      Replica replica,
      Loader loader,
      Saver saver,
      StepChecks checks) {
    this.agent = agent;
    this.page = agent.page();
    this.communicator = communicator;
    this.replica = replica;
    this.loader = loader;
    this.saver = saver;
    this.checks = checks;
    this.throughput = new Throughput(System.nanoTime());
    this.losses = new LossWatch(communicator.generation());
  }

  /**
   * Returns true after step {@code last}, false when told to stop.
   *
   * @throws GroupRevokedException the generation is over; the replica holds the last committed step
   */
  boolean runTo(long last) {
    try {
      return stepTo(last);
    } finally {
      fence();
    }
  }

  private boolean stepTo(long last) {
    if (replica.appliedStep() >= last) { // a group that has only to finish
      stepped(replica.appliedStep());
      saver.begin(last, replica.trainer().state(), communicator); // the former may not have got to
    }
    while (replica.appliedStep() < last) {
      if (stopping()) {
        return false;
      }
      requireCurrent();
      if (agent.mailbox().begins(communicator.generation(), replica.appliedStep() + 1)) {
        step(replica.appliedStep() + 1, last);
      } else {
        halt();
      }
    }
    return true;
  }

  /** All ranks come to stand after the same step; the end of their group follows. */
  private void halt() {
    fence(); // the save that has begun would wait as well
    var order = agent.mailbox().halt();
    if (order != answered) {
      answered = order;
      page.phase(Phase.IDLE);
      boolean stands = order.lastStep() != null && replica.appliedStep() >= order.lastStep();
      agent.halted(communicator.generation(), stands);
    }
    try {
      agent.mailbox().awaitEnd(communicator.generation(), LOOK_MS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new FencedException("the worker's thread was interrupted");
    }
  }

  private void step(long number, long last) {
    answered = null;
    Step step = deliver(number);
    page.phase(Phase.COMPUTING);
    int ranks = communicator.worldSize();
    double loss = checks.compute(replica.trainer(), step, r -> loader.share(number, r, ranks));
    loader.computed();
    final boolean applies = checks.admits(step, loss);
    page.phase(Phase.AGREEING);
    fence();
    requireLease();
    communicator.agree(number);
    loader.log().committed(communicator.generation(), number, loss);
    page.phase(Phase.APPLYING);
    if (applies) {
      replica.trainer().apply(step);
    }
    applied(step, loss);
    long appliedNs = System.nanoTime();
    long comparedNs = checks.updated(number, number == last);
    long checkedNs = System.nanoTime();
    agent.mailbox().saveEvery(communicator.generation()).ifPresent(saver::ordered);
    saver.begin(number, replica.trainer().state(), communicator, comparedNs);
    long checksNs = Math.max(0, checkedNs - appliedNs - comparedNs);
    page.addOverhead(checksNs, System.nanoTime() - appliedNs - checksNs);
  }

  private void fence() {
    long beganNs = System.nanoTime();
    try (var _ = agent.moves().begin(beganNs)) {
      saver.fence(throughput.stepDurationNs()).ifPresent(agent::send);
    }
    page.addOverhead(0, System.nanoTime() - beganNs);
    saver.takeProblem().ifPresent(agent::send);
  }

  /** After a freeze, this thread may run before {@link Watch} has ended the worker. */
  private void requireLease() {
    while (page.leaseDeadlineNs() != 0 && System.nanoTime() - page.leaseDeadlineNs() > 0) {
      agent.mailbox().requireUnfenced();
      LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(1));
    }
  }

  private Step deliver(long number) {
    page.stepInFlight(number);
    return loader.step(number, replica.seed(), checks.communicator());
  }

  private void applied(Step step, double loss) {
    Trainer.Dataset dataset = replica.trainer().dataset();
    throughput.step(System.nanoTime(), step.globalSamples() * dataset.unitsPerSample());
    page.loss(loss);
    if (communicator.rank() == 0) { // all ranks have the same
      losses.after(step.number(), loss).ifPresent(agent::send);
    }
    page.unitsPerSecond(throughput.unitsPerSecond());
    page.stepDurationNs(throughput.stepDurationNs());
    replica.holds(step.number());
    stepped(step.number());
  }

  /** Tells once that the group works. */
  private void stepped(long step) {
    if (!stepped) {
      stepped = true;
      agent.send(new FromWorker.Stepped(communicator.generation(), step));
    }
  }

  /** A rank that leaves would keep the others waiting in the next collective: it ends the group. */
  private boolean stopping() {
    var stop = agent.mailbox().stop();
    if (stop != null) {
      communicator.abort(
          "a rank received a stop request: rank="
              + communicator.rank()
              + " reason="
              + stop.reason());
    }
    return stop != null;
  }

  /**
   * Between two steps a rank may always leave; this finds a revoke that the next collective would
   * find anyway.
   */
  private void requireCurrent() {
    agent.mailbox().requireUnfenced();
    long generation = communicator.generation();
    if (agent.mailbox().supersedes(generation) || page.revokedGeneration() >= generation) {
      throw new GroupRevokedException(communicator.group(), generation, "the agent ended it");
    }
  }
}
