package dev.muster.worker.runtime;

import dev.muster.collectives.Communicator;
import dev.muster.collectives.GroupRevokedException;
import dev.muster.protocol.job.TrainingChecks;
import dev.muster.protocol.local.ControlPage.Phase;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.worker.FencedException;
import dev.muster.worker.NamedTensor;
import dev.muster.worker.Trainer;
import dev.muster.worker.checks.WorkerChecks;
import dev.muster.worker.data.SampleLog;
import dev.muster.worker.data.Sampler;
import java.util.List;
import java.util.Map;

/**
 * Obeys the agent's orders, one group after the other. Step thread only.
 *
 * <pre>
 *   waiting    form    → join, restore, step (below); the last step done → finished, waiting again, still a member
 *   waiting    revoke  → left, waiting
 *   waiting    a last save → the state that it holds, waiting
 *   waiting    stop    → return
 *   in a group revoked → unwind to the applied step, left, waiting
 *   in a group halt    → stand at the next step boundary until the group ends
 *   in a group stop    → at the next step boundary: end the group, return
 * </pre>
 */
final class WorkerLoop {
  private final AgentContact agent;
  private final GroupHandle group;
  private final Replica replica;
  private final SavedStates saved;
  private final Saver saver;
  private final Loader loader;
  private final WorkerChecks checks;
  private final long steps;
  private final Runnable whileIdle;
  private long leftGeneration;
  private boolean sharded; // the same on all ranks

  /** Without a rehearsal of its own, and with the checks that stand-ins of ranks can take. */
  WorkerLoop(AgentContact agent, GroupHandle group, Replica replica, SampleLog log, long steps) {
    this(
        agent,
        group,
        replica,
        log,
        SavedStates.none(),
        Saver.none(),
        steps,
        Loader.Mode.SHARES,
        replica.checks().isEmpty() ? Map.of() : TrainingChecks.DEFAULT.toMap(),
        () -> {});
  }

  /**
   * @param mode how ranks come to their samples
   * @param whileIdle before the first order; returns when there is one, or earlier
   */
  WorkerLoop(
      AgentContact agent,
      GroupHandle group,
      Replica replica,
      SampleLog log,
      SavedStates saved,
      Saver saver,
      long steps,
      Loader.Mode mode,
      Map<String, String> checks,
      Runnable whileIdle) {
    this.agent = agent;
    this.group = group;
    this.replica = replica;
    this.saved = saved;
    this.saver = saver;
    this.steps = steps;
    Trainer.Dataset dataset = replica.trainer().dataset();
    var sampler = new Sampler(replica.seed(), dataset.samples(), dataset.globalBatch());
    this.loader = new Loader(agent, sampler, log, mode);
    this.checks = new WorkerChecks(checks, mode.leased());
    this.whileIdle = whileIdle;
    log.dataset(dataset.samples(), dataset.globalBatch());
  }

  void run() throws Exception {
    agent.page().phase(Phase.IDLE);
    agent.send(ready());
    try (group) {
      whileIdle.run();
      while (true) {
        switch (agent.mailbox().take()) {
          case ToWorker.Form form -> member(form);
          case ToWorker.Revoke revoke -> left(revoke.generation());
          case ToWorker.SaveLast order -> agent.send(saveLast(order));
          case ToWorker.Stop _ -> {
            return;
          }
          case ToWorker.Welcome _,
              ToWorker.Range _,
              ToWorker.DatasetReply _,
              ToWorker.SaveEvery _,
              ToWorker.Halt _,
              ToWorker.Interrupt _,
              ToWorker.Kept _,
              ToWorker.Prepared _,
              ToWorker.Reserved _,
              ToWorker.Persisted _,
              ToWorker.StateFound _,
              ToWorker.Noted _,
              ToWorker.ResumeChosen _,
              ToWorker.Gang _,
              ToWorker.Recalled _ ->
              throw new IllegalStateException("no order among the orders");
        }
      }
    }
  }

  private FromWorker.LastSaved saveLast(ToWorker.SaveLast order) {
    long step = replica.appliedStep();
    return checks.tainted()
        ? new FromWorker.LastSaved(order.generation(), step, "the replicas of this state differ")
        : saver.last(order, step, replica.trainer().state(), sharded);
  }

  private FromWorker.Ready ready() {
    sharded = state().stream().anyMatch(t -> !t.replicated());
    return new FromWorker.Ready(
        replica.trainer().dataset().unit(),
        sharded ? FromWorker.Ready.SHARDED : FromWorker.Ready.REPLICATED,
        group.reachedAt(),
        FromWorker.Ready.SAVES);
  }

  /** Its memory must be native: snapshots and other processes find it by its address. */
  private List<NamedTensor> state() {
    var state = replica.trainer().state();
    for (var tensor : state) {
      if (!tensor.memory().isNative()) {
        throw new IllegalStateException(
            "the memory of a tensor is on the Java heap: tensor="
                + tensor.name()
                + "; allocate it natively, for example with Arena.ofShared().allocate(bytes, 64)");
      }
    }
    return state;
  }

  private void member(ToWorker.Form form) throws Exception {
    try {
      if (train(form, join(form))) {
        finish(form);
      }
    } catch (RuntimeException | Error e) {
      if (!revoked(e)) {
        keep(e);
        throw e;
      }
      left(form.generation());
    }
  }

  /**
   * A trainer that throws between two updates still holds a state, and may be the last that does.
   */
  private void keep(Throwable failure) {
    if (!(failure instanceof FencedException) && agent.page().phase() != Phase.APPLYING) {
      saver.keep(replica.appliedStep(), replica.trainer().state());
    }
  }

  private PhasedCommunicator join(ToWorker.Form form) {
    agent.page().phase(Phase.JOINING); // first: the step on the page is of the former generation
    agent.page().generation(form.generation());
    var communicator = new PhasedCommunicator(group.join(form), agent.page());
    agent.send(new FromWorker.Joined(form.generation()));
    return communicator;
  }

  /** Returns whether the last step is done; false: told to stop. */
  private boolean train(ToWorker.Form form, PhasedCommunicator communicator) throws Exception {
    agent.page().phase(Phase.RESTORING);
    loader.log().keepsLosses(form.localRank() == 0);
    replica.place(form.rank(), form.worldSize(), form.mesh());
    var supervisor = new CheckSupervisor(agent, communicator, saver);
    var checked =
        checks.enter(form, communicator, supervisor, replica.trainer(), replica.appliedStep());
    restore(form, communicator);
    loader.skip(form);
    saver.enter(form, state());
    agent.send(new FromWorker.Restored(form.generation(), replica.appliedStep()));
    tellParts(form, communicator);
    checked.restored(state(), form.startStep());
    replica.trainer().joined(checked.communicator());
    return new StepLoop(agent, communicator, replica, loader, saver, checked).runTo(steps);
  }

  /** Where others hold the same part, a lost rank costs no step. */
  private void tellParts(ToWorker.Form form, Communicator communicator) {
    if (!sharded) {
      return;
    }
    var parts = ShardReplicas.of(communicator, state(), true);
    if (form.localRank() == 0 && parts.anyTwice()) {
      agent.send(new FromWorker.Parts(form.generation(), parts.numbers()));
    }
  }

  /** What cannot be read is no failure of this worker: the master finds something else. */
  private void restore(ToWorker.Form form, Communicator communicator) throws Exception {
    try {
      new Restore(form, communicator, replica, saved, agent.moves()).run();
    } catch (UnreadableStateException e) {
      agent.send(new FromWorker.RestoreFailed(form.generation(), e.getMessage()));
      communicator.abort(e.getMessage());
      throw new GroupRevokedException(
          communicator.group(), communicator.generation(), e.getMessage());
    }
  }

  /** One evaluates for all, after what all have to do for it. */
  private void finish(ToWorker.Form form) {
    agent.page().phase(Phase.FINISHED);
    replica.trainer().beforeEvaluation();
    Trainer.Evaluation evaluation =
        form.rank() == 0
            ? replica.trainer().evaluate()
            : new Trainer.Evaluation(Double.NaN, List.of());
    Double loss = Double.isFinite(evaluation.loss()) ? evaluation.loss() : null;
    String digest = StateDigest.of(replica.trainer().state());
    agent.send(
        new FromWorker.Finished(
            form.generation(), replica.appliedStep(), loss, digest, evaluation.report()));
  }

  /**
   * Answers once per generation, whether the group's memory or the agent's message told it first.
   */
  private void left(long generation) {
    group.close();
    agent.page().phase(Phase.IDLE);
    if (generation > leftGeneration) {
      leftGeneration = generation;
      agent.send(new FromWorker.Left(generation, replica.appliedStep(), null));
    }
  }

  /** Also when a library between us and the collective has wrapped it. */
  private static boolean revoked(Throwable error) {
    for (Throwable cause = error; cause != null; cause = cause.getCause()) {
      if (cause instanceof GroupRevokedException) {
        return true;
      }
    }
    return false;
  }
}
