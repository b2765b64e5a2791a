package dev.muster.master.job.group;

import dev.muster.master.budget.Failure;
import dev.muster.master.budget.FailureKind;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.state.AnomalyLog;
import dev.muster.master.job.state.Drain;
import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.StatusLine;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Anomaly;
import dev.muster.protocol.run.JobDetail.Doing;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;

/**
 * Replaces all workers by processes with edited code or other arguments, between two steps.
 *
 * <pre>
 *   SAVING    the group halts and ends, and its members save a snapshot   then ENDING
 *   ENDING    all workers exit                                            then STARTING
 *   STARTING  new workers start where the members were                    then TRYING
 *   TRYING    groups form from the snapshot, until one commits a step     then IDLE
 *   WAITING   the new code has failed before that, and no worker runs     ENDING on request
 * </pre>
 *
 * <p>If the snapshot cannot be saved, the former workers continue.
 */
public final class Reloads {
  /** Why a run cannot be reloaded, paused or resized, and why none of its nodes can be cordoned. */
  public static final String NO_STATE =
      "Muster holds no state of this run: its training has not begun, or its script uses neither"
          + " muster.resumable, muster.elastic nor a framework with an adapter";

  static final String CAUSE = "the run is reloaded";

  /** The signals that come from outside; any other signal is a crash of the program. */
  private static final Set<Integer> SENT_SIGNALS = Set.of(1, 2, 9, 15);

  /** Hang detection is off during a halt, so a step that never ends needs this limit. */
  private static final long HALT_NS = ToMaster.Leaving.UNHURRIED_NS;

  private enum Stage {
    IDLE,
    SAVING,
    ENDING,
    STARTING,
    TRYING,
    WAITING
  }

  private final JobState state;
  private final Fleet fleet;
  private final Drain drain;
  private final StatusLine status;
  private final WorkerHandover handover;
  private final AnomalyLog anomalies;
  private final DrainHalt halt;
  private final OutdatedWorkers outdated;
  private Stage stage = Stage.IDLE;
  private Revision trained = Revision.NONE; // the newest revision with a committed step
  private Revision wanted = Revision.NONE; // the next request's base, even after a failure
  private int requests;
  private long sinceNs; // when this stage began
  private boolean hasBegun; // the new processes have begun a training with snapshots
  private String problem = ""; // why the run waits

  /** Creates the handler for the reloads of one job. */
  public Reloads(
      JobState state,
      Fleet fleet,
      AgentCommands orders,
      Drain drain,
      StatusLine status,
      WorkerHandover handover,
      AnomalyLog anomalies) {
    this.state = state;
    this.fleet = fleet;
    this.drain = drain;
    this.status = status;
    this.handover = handover;
    this.anomalies = anomalies;
    this.halt = new DrainHalt(state, fleet, orders);
    this.outdated = new OutdatedWorkers(fleet, orders);
  }

  /** Returns why the request cannot be granted now; empty if it can. */
  public Optional<String> refusal(JobEvent.ReloadRequested request) {
    if (state.group().isEmpty() || !(state.stateManaged() || state.haltsAtSnapshot())) {
      return Optional.of(NO_STATE);
    } else if (!state.spec().checkpoint().saves()) {
      return Optional.of("snapshots are turned off, so new processes could not get the state");
    } else if (state.paused()) {
      return Optional.of("the job is paused; resume it first");
    } else if (!drain.isEmpty()) {
      return Optional.of(drain.cause() + "; try again afterwards");
    } else if (stage == Stage.SAVING || stage == Stage.ENDING) {
      return Optional.of("reload " + wanted.number() + " is under way; try again afterwards");
    }
    return next(request).objection(state.spec().worker());
  }

  private Revision next(JobEvent.ReloadRequested request) {
    return wanted.next(requests + 1, request.arguments(), request.settings());
  }

  /** Begins a reload that has no {@link #refusal}, and returns the answer for the operator. */
  public String begin(JobEvent.ReloadRequested request, Effects<JobEvent> fx) {
    fails("another reload was requested before its first step", "", fx);
    wanted = next(request);
    requests++;
    var text = "reload %d with %s".formatted(wanted.number(), wanted.describe());
    fx.note("reload.requested", text + ": " + request.reason());
    if (stage == Stage.WAITING) {
      dismissWorkers(fx);
    } else {
      enter(Stage.SAVING, fx);
    }
    return text + " has begun";
  }

  /** Takes a revision that an earlier master has recorded. */
  public void recorded(Revision revision, Effects<JobEvent> fx) {
    if (trained.number() < revision.number()) {
      requests = Math.max(requests, revision.number());
      trained = revision;
      wanted = revision;
      state.revise(revision);
      remind(fx);
    }
  }

  /** A resumed run gets the last arguments that have worked. */
  public void reopened(Effects<JobEvent> fx) {
    if (stage != Stage.IDLE) {
      drop("the run had ended before its first step", fx);
    } else if (trained.number() > 0) {
      remind(fx);
    }
  }

  /** The command line that resumes a run does not show what its workers are started with. */
  private void remind(Effects<JobEvent> fx) {
    if (trained.arguments() != null || !trained.settings().isEmpty()) {
      var text = "since reload %d, workers start with %s";
      fx.note("reload.kept", text.formatted(trained.number(), trained.describe()));
    }
  }

  private void drop(String why, Effects<JobEvent> fx) {
    var text = "reload %d is dropped: %s".formatted(wanted.number(), why);
    record("dropped", text, "the run continues with " + trained.describe(), fx);
    wanted = trained;
    state.revise(trained);
    enter(Stage.IDLE, fx);
  }

  // ---- while there is a group

  /** Returns whether the members have been told to halt, and their group has not ended yet. */
  boolean halts() {
    return stage == Stage.SAVING && state.phase() == Phase.TRAINING && halt.begun();
  }

  /**
   * Halts a group that trains, and returns whether the group ends now.
   *
   * @param draining whether the group is about to halt for a drain, whose halt serves the reload
   *     too
   */
  boolean endsGroup(boolean draining, Effects<JobEvent> fx) {
    if (state.launchesWithheld()) { // its members are outdated
      return state.grouped() || state.phase() == Phase.ORDERED;
    }
    boolean mayHalt = stage == Stage.SAVING && state.phase() == Phase.TRAINING && !draining;
    if (state.haltsAtSnapshot()) { // such ranks halt whenever their group is to end
      return mayHalt;
    }
    if (mayHalt && !halt.begun()) {
      enter(Stage.SAVING, fx);
      halt.begin(fx);
    }
    return halts() && (halt.stands() || isOver(HALT_NS, fx));
  }

  void halted(ToMaster.Halted answer, Effects<JobEvent> fx) {
    halt.answered(answer, fx);
  }

  void nodeBack(NodeId node, Effects<JobEvent> fx) {
    outdated.kill(fleet.node(node), fx);
    if (halts() && state.group().spans(node)) {
      halt.ask(node, fx);
    }
  }

  /** The ranks have begun a training with snapshots. */
  public void trainingBegins() {
    hasBegun = true;
  }

  /**
   * The script has ended without an error. Returns true if that is no success, because reloaded
   * code has not come to its training, so that the run waits and keeps its state.
   */
  public boolean failsByEarlyEnd(Effects<JobEvent> fx) {
    return state.haltsAtSnapshot()
        && !hasBegun
        && (stage == Stage.WAITING || fails("the script has ended before its training", "", fx));
  }

  /** The newest group has committed its first step. */
  void trains(Effects<JobEvent> fx) {
    if (stage != Stage.TRYING) {
      return;
    }
    trained = wanted;
    enter(Stage.IDLE, fx);
    fx.perform(new JobAction.KeepRevision(trained));
    var change = "reload %d with %s".formatted(trained.number(), trained.describe());
    fx.perform(new JobAction.KeepChange(state.startStep(), change));
    var text =
        "reload %d took over after step %d, and has committed its first step"
            .formatted(wanted.number(), state.startStep());
    record("committed", text, "", fx);
  }

  // ---- between groups

  /** A new worker is not ready yet, but makes progress. */
  public void workersStart(Effects<JobEvent> fx) {
    if (stage == Stage.STARTING) {
      sinceNs = fx.nowNs();
    }
  }

  /** Takes the reload as far as it can go, and returns whether the next group may form. */
  boolean allowsGroup(Effects<JobEvent> fx) {
    if (stage == Stage.SAVING && fleet.count().suspects() == 0 && handover.hasSaved(fx)) {
      if (handover.isSafe()) {
        dismissWorkers(fx);
      } else {
        drop("no snapshot could be saved (see the agent logs), so the former workers stay", fx);
      }
    }
    if (stage == Stage.ENDING && (!outdated.anyRuns() || isOver(2 * state.spec().graceNs(), fx))) {
      startWorkers(fx);
    }
    if (stage == Stage.STARTING) {
      if (isOver(state.spec().startTimeoutNs(), fx)) {
        fails("the new workers were not ready within muster.job.start-timeout", "", fx);
      } else if (fleet.count().starting() == 0) {
        enter(Stage.TRYING, fx);
      }
    }
    if (stage == Stage.WAITING) {
      status.says(Doing.WAITING, "waiting for the next reload: " + problem, fx);
    } else if (stage == Stage.ENDING || stage == Stage.STARTING) {
      status.says(Doing.REGROUPING, "reload " + wanted.number() + " replaces the workers", fx);
    }
    return stage == Stage.IDLE || stage == Stage.TRYING;
  }

  private void dismissWorkers(Effects<JobEvent> fx) {
    enter(Stage.ENDING, fx);
    state.revise(wanted);
    outdated.dismissAll(wanted, fx);
  }

  private void startWorkers(Effects<JobEvent> fx) {
    enter(Stage.STARTING, fx);
    hasBegun = false;
    state.gathersSince(fx.nowNs());
    handover.start(!problem.isEmpty(), fx);
    problem = "";
  }

  // ---- failures

  /** Returns whether this worker was ended for a reload, which is no failure. */
  boolean explainsExit(WorkerId worker, Effects<JobEvent> fx) {
    if (outdated.contains(worker)) {
      var text = "worker %s has ended: %s".formatted(worker, CAUSE);
      fx.note(new Observation("worker.retired", text, Map.of("worker", worker.toString())));
    }
    return outdated.contains(worker);
  }

  /** As {@link #fails}. A lost node, or a kill from outside, is recovered from as always. */
  boolean failsBy(Failure failure, String text, Effects<JobEvent> fx) {
    return isOwnFault(failure) && fails(text, failure.error(), fx);
  }

  private static boolean isOwnFault(Failure failure) {
    int signal = failure.exit().signal();
    boolean outOfMemory = failure.kill() != null && !failure.kill().evidence().remark().isEmpty();
    return failure.kind() != FailureKind.INFRASTRUCTURE
        || outOfMemory
        || signal != 0 && !SENT_SIGNALS.contains(signal);
  }

  /**
   * Lets the run wait for the next reload if new code is being tried.
   *
   * @param error the stack trace; empty if there is none
   * @return false if the failure has nothing to do with a reload
   */
  boolean fails(String why, String error, Effects<JobEvent> fx) {
    if (stage != Stage.STARTING && stage != Stage.TRYING) {
      return false;
    }
    problem = "reload %d failed before its first step: %s".formatted(wanted.number(), why);
    enter(Stage.WAITING, fx);
    outdated.killAll(fx);
    if (!error.isEmpty()) { // too long for an anomaly's evidence
      fx.note(new Observation("reload.error", Failure.headline(error), Map.of("trace", error)));
    }
    record("failed", problem, "the state is kept, and the run waits for the next reload", fx);
    return true;
  }

  private void enter(Stage next, Effects<JobEvent> fx) {
    stage = next;
    sinceNs = fx.nowNs();
    state.withholdLaunches(next == Stage.ENDING || next == Stage.WAITING);
  }

  /** Returns whether this stage has lasted so long; {@link JobEvent.Recheck} follows if not. */
  private boolean isOver(long limitNs, Effects<JobEvent> fx) {
    long leftNs = sinceNs + limitNs - fx.nowNs();
    if (leftNs > 0) {
      fx.timer("reload", leftNs, new JobEvent.Recheck());
    }
    return leftNs <= 0;
  }

  private void record(String outcome, String text, String remedy, Effects<JobEvent> fx) {
    var group = state.group();
    long step = outcome.equals("committed") ? state.startStep() : state.committedStep();
    var evidence = Map.of("outcome", outcome, "program", wanted.describe());
    anomalies.record(
        new ToMaster.Anomaly(
            group.worker(0),
            group.generation(),
            step,
            Anomaly.RELOAD,
            List.of(),
            step,
            text,
            evidence),
        remedy,
        fx);
  }
}
