package dev.muster.master.job.saving;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.checkpoint.CheckpointLedger.Point;
import dev.muster.master.checkpoint.Interval.Tier;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.state.FailureRisk;
import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.SavePacing;
import dev.muster.master.job.state.StatusLine;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;

/**
 * Brings checkpoints to storage: when all nodes have written their shards of a step, one node
 * commits the checkpoint. The last step is written without a command.
 */
public final class CheckpointCommit implements Rounds.Port {
  private static final String UNSHARED =
      "the nodes share no checkpoint folder, so snapshots stay in memory, and after a stop only the"
          + " script's own checkpoints remain; pass --checkpoints with a shared folder";

  /** Enough for 200 GB at 56 MB/s. A storage that hangs holds the hosts for as long. */
  private static final long RESULT_WAIT_NS_MIN = TimeUnit.HOURS.toNanos(1);

  private static final int RESULT_WAIT_FACTOR = 4;
  private static final String OVERDUE = "overdue";

  private final JobView job;
  private final AgentCommands orders;
  private final CheckpointLedger ledger;
  private final StorageMap storages;
  private final StatusLine status;
  private final Rounds rounds;
  private String lastProblem = ""; // why the last step was not stored; empty: no known problem
  private final ScriptStates scriptStates = new ScriptStates();
  private String problem = ""; // why the newest state was not stored; empty: it was stored

  /** The generation whose last step waits for an earlier checkpoint of a former master. */
  private Generation postponed = Generation.NONE;

  /**
   * Creates the checkpoint committer for one job.
   *
   * @param ledger records the checkpoints on storage
   * @param status quoted when a request for a checkpoint is refused
   */
  public CheckpointCommit(
      JobView job,
      AgentCommands orders,
      CheckpointLedger ledger,
      StorageMap storages,
      StatusLine status,
      SavePacing saves,
      FailureRisk risk) {
    this.job = job;
    this.orders = orders;
    this.ledger = ledger;
    this.storages = storages;
    this.status = status;
    this.rounds = new Rounds(job, saves, risk, this);
  }

  /** Returns the schedule of the checkpoint rounds. */
  public Rounds rounds() {
    return rounds;
  }

  /** The group trains. */
  public void start(Effects<JobEvent> fx) {
    if (settings().persists() && job.files().durable() && !persists()) {
      fx.note("storage.unshared", UNSHARED);
    }
    rounds.start(fx);
  }

  private boolean persists() {
    return settings().persists() && !storages.leavesOutFiles(job);
  }

  private JobSpec.Checkpoint settings() {
    return job.spec().checkpoint();
  }

  @Override
  public String name() {
    return "checkpoint";
  }

  @Override
  public long intervalNs() {
    return persists() ? settings().persistNs() : 0;
  }

  @Override
  public Tier tier() {
    return Tier.STORAGE;
  }

  @Override
  public JobEvent due() {
    return new JobEvent.PersistDue();
  }

  @Override
  public void order(List<NodeId> nodes, Generation generation, long step, Effects<JobEvent> fx) {
    var order = new ToAgent.Persist(generation, step);
    nodes.forEach(node -> orders.send(node, order, fx));
  }

  /** Handles a request for a checkpoint in addition to the periodic checkpoints. */
  public void requested(JobEvent.CheckpointRequested request, Effects<JobEvent> fx) {
    var refusal = refusal();
    var step = refusal.isEmpty() ? saveSoon(fx) : OptionalLong.empty();
    var text =
        step.isPresent()
            ? "step %d will be saved to storage, or a later step if a node has already passed it"
                .formatted(step.getAsLong())
            : refusal.orElse("the last step is reached first, and it is always saved");
    fx.note("checkpoint.requested", request.reason() + ": " + text);
    fx.perform(new JobAction.Answer(request.request(), step.isPresent(), text));
  }

  /** Storage has lost its checkpoints: the next checkpoint does not wait until it is due. */
  public void deleted(Effects<JobEvent> fx) {
    ledger.storageEmptied();
    problem = "the checkpoints were deleted";
    if (job.committedStep() >= job.spec().lastStep() && !job.ending()) {
      postponed = job.group().generation();
      askForLast(fx);
    } else if (canSave()) {
      saveSoon(fx);
    }
  }

  /**
   * Returns the step that is on its way, after beginning a checkpoint round unless one is about to
   * end.
   */
  private OptionalLong saveSoon(Effects<JobEvent> fx) {
    var underWay = rounds.underWaySoon(fx.nowNs());
    var step = underWay.isPresent() ? underWay : rounds.now(fx);
    rounds.keep(fx);
    return step;
  }

  /** Returns whether a request for a checkpoint would be accepted now. */
  public boolean canSave() {
    return refusal().isEmpty();
  }

  /** Why nothing can be brought to storage now. */
  private Optional<String> refusal() {
    if (!settings().persists()) {
      return Optional.of(
          "checkpoints are off: muster.checkpoint.memory-every or muster.checkpoint.persist is 0");
    }
    if (job.phase() != Phase.TRAINING) {
      return Optional.of("the job is not training: " + status.text() + "; try again when it is");
    }
    if (job.restartsAsWhole() && !job.files().durable()) {
      return Optional.of("the script does not recover in place, so only it can save its state");
    }
    return persists() ? Optional.empty() : Optional.of(UNSHARED);
  }

  /** A node has written its shards, or failed to. */
  public void written(ToMaster.ShardsWritten message, Effects<JobEvent> fx) {
    if (!message.generation().equals(job.group().generation()) || !job.grouped()) {
      return;
    }
    if (!message.problem().isEmpty() && !message.passed()) {
      failed(message.node(), message.problem());
    }
    boolean last = message.step() == job.spec().lastStep();
    if (last && !lastAwaited()) { // a later group has redone the step
      return;
    }
    if (last && !rounds.isOf(message.generation(), message.step())) {
      rounds.begin(message.step(), 0, fx);
    }
    rounds.told(message, fx);
    if (last && !rounds.isOf(message.generation(), message.step())) {
      lastFailed(message.node(), message.problem());
    }
    askForLast(fx);
  }

  @Override
  public void sent(Rounds.Round round, Effects<JobEvent> fx) {
    int writers = storages.keepers().isEmpty() ? job.group().nodes().size() : 1;
    int shards = job.sharded() ? job.group().worldSize() : writers;
    ledger.commits(new Point(round.step(), round.generation()));
    orders.send(
        committer(), new ToAgent.CommitCheckpoint(round.generation(), round.step(), shards), fx);
  }

  /** A node that keeps whole checkpoints has committed by itself, and only confirms it. */
  private NodeId committer() {
    return (storages.keepers().isEmpty() ? job.group().nodes() : storages.keepers()).getFirst();
  }

  /**
   * Commands to the node, and its reports, may have been lost with its link.
   *
   * @param finishing whether the group has made its last step
   */
  public void nodeBack(NodeId node, boolean finishing, Effects<JobEvent> fx) {
    rounds.nodeBack(node, fx);
    if (node.equals(committer())) {
      rounds.arrived().ifPresent(round -> sent(round, fx));
    }
    if (finishing && rounds.underWay().isEmpty() && lastAwaited()) {
      order(List.of(node), job.group().generation(), job.spec().lastStep(), fx);
    }
  }

  /**
   * Nodes bring the last step to storage by themselves, and report that. They are asked again if a
   * report may have been sent while no master led.
   */
  public void lastBegins(Effects<JobEvent> fx) {
    postponed = job.nodesReturn() ? job.group().generation() : Generation.NONE;
    askForLast(fx);
  }

  private void askForLast(Effects<JobEvent> fx) {
    boolean isPostponed = job.grouped() && postponed.equals(job.group().generation());
    if (isPostponed && rounds.underWay().isEmpty()) {
      postponed = Generation.NONE;
      order(job.group().nodes(), job.group().generation(), job.spec().lastStep(), fx);
    }
  }

  /** A commit that is reported late counts as well: the checkpoint is there. */
  public void committed(ToMaster.CheckpointCommitted message, Effects<JobEvent> fx) {
    boolean awaited = rounds.isOf(message.generation(), message.step());
    boolean ordered = awaited || ledger.isSalvaged(new Point(message.step(), message.generation()));
    if (!ordered && job.restartsAsWhole() && !job.files().durable()) {
      // Each rank of such a script reports its own shard, so only a listing proves the checkpoint.
      ledger.commits(new Point(message.step(), message.generation()));
      scriptStates.committed(message, fx);
      return;
    }
    if (!message.problem().isEmpty()) {
      failed(message.node(), message.problem());
    } else {
      problem = "";
    }
    if (message.problem().isEmpty()) {
      ledger.stored(new Point(message.step(), message.generation()));
      ledger.retain(settings().retained(), settings().keepEvery());
      storages.committed(job.group(), new Point(message.step(), message.generation()), ledger);
      String took = awaited ? ", %.1f s after it was requested".formatted(rounds.end(fx)) : "";
      fx.note(
          new Observation(
              "checkpoint.committed",
              "step %d of generation %s is on storage%s"
                  .formatted(message.step(), message.generation(), took),
              Map.of("step", message.step())));
    } else if (awaited) {
      rounds.failed("node %s: %s".formatted(message.node(), message.problem()), fx);
      if (message.step() == job.spec().lastStep()) {
        lastFailed(message.node(), message.problem());
      }
    }
    askForLast(fx);
  }

  /** Returns why the script's own newest save is not on storage; empty if it is. */
  public String ownProblem() {
    return scriptStates.problem();
  }

  private void lastFailed(NodeId node, String problem) {
    lastProblem = "node %s: %s".formatted(node, problem);
    failed(node, problem); // also if its snapshot is gone: no later step makes up for the last
  }

  /** Returns how long a job that has done its work waits for the checkpoint of its result. */
  public long resultWaitNs() {
    return Math.max(RESULT_WAIT_NS_MIN, RESULT_WAIT_FACTOR * rounds.lastRoundNs());
  }

  /** The job does not wait for its last checkpoint any longer. */
  public void lastOverdue() {
    lastProblem = OVERDUE;
  }

  /** A node could not bring its shards of a state to storage, or not even into its memory. */
  public void failed(NodeId node, String why) {
    problem = "node %s: %s".formatted(node, why);
  }

  /** Forgets the problems of a job that had ended and now resumes. */
  public void reopen() {
    lastProblem = "";
    problem = "";
  }

  /** Whether a job that ended now would have committed steps that storage does not have. */
  public boolean behind() {
    return persists() && job.spec().worker().managed() && newestStored() < job.committedStep();
  }

  /** Whether only the memory of hosts has the newest of the unstored steps. */
  public boolean unstored() {
    return behind() && (lastProblem.equals(OVERDUE) || !ledger.unstored().isEmpty());
  }

  /** Returns the newest step that only the memory of hosts has. */
  public Optional<Long> newestUnstored() {
    return ledger.unstored().stream().findFirst().map(Point::step);
  }

  /** Returns the newest step on storage, or 0. */
  public long newestStored() {
    return ledger.newestStored().map(Point::step).orElse(0L);
  }

  /**
   * Returns what the end of the job would lose, and why, as a clause for the job's reason. Empty if
   * nothing is lost, or no save was attempted.
   */
  public Optional<String> lost() {
    if (behind() && lastProblem.equals(OVERDUE)) {
      return Optional.of(
          ("the result is not on storage: step %d was not written within %d min, and stays in the"
                  + " memory of its hosts: check the storage, then --resume saves it")
              .formatted(job.committedStep(), TimeUnit.NANOSECONDS.toMinutes(resultWaitNs())));
    }
    var unstored = ledger.unstored();
    if (!behind() || problem.isEmpty() && unstored.isEmpty()) {
      return Optional.empty();
    }
    var stored = ledger.newestStored();
    return Optional.of(
        "the result is not on storage%s; %s; %s"
            .formatted(
                problem.isEmpty() ? "" : ": " + problem,
                stored.map(p -> "the newest step there is " + p.step()).orElse("nothing is there"),
                unstored.isEmpty()
                    ? "free some space, then --resume continues from there"
                    : ("step %d stays in the memory of its hosts: free some space, then"
                            + " --resume saves it")
                        .formatted(unstored.getFirst().step())));
  }

  /** Whether the newest state that should have reached storage has failed to. */
  public boolean fails() {
    return !problem.isEmpty();
  }

  /** Whether the last step is still on its way to storage. */
  public boolean lastAwaited() {
    long last = job.spec().lastStep();
    return settings().persists()
        && !job.spec().openEnded() // an open-ended job does not know its last step ahead
        && job.spec().worker().managed()
        && job.grouped()
        && lastProblem.isEmpty()
        && ledger.newestStored().map(p -> p.step() < last).orElse(true);
  }
}
