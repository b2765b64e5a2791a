package dev.muster.master.job;

import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.group.Reloads;
import dev.muster.master.job.group.TrainingGroup;
import dev.muster.master.job.state.JobAction;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.WorkersPerNode;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import java.util.Optional;

/**
 * Applies an operator's changes to a running job: whether it trains, with how many workers, and on
 * which nodes.
 */
final class OperatorChanges {
  private final JobState state;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final WorkersPerNode shares;
  private final TrainingGroup groupLife;
  private final JobEndDecision ending;

  OperatorChanges(
      JobState state,
      Fleet fleet,
      AgentCommands orders,
      WorkersPerNode shares,
      TrainingGroup groupLife,
      JobEndDecision ending) {
    this.state = state;
    this.fleet = fleet;
    this.orders = orders;
    this.shares = shares;
    this.groupLife = groupLife;
    this.ending = ending;
  }

  /** Workers keep their state, or their ranks end at a snapshot; no step is made meanwhile. */
  void pause(JobEvent.PauseRequested request, Effects<JobEvent> fx) {
    boolean pauses = request.pause();
    var refusal =
        state.paused() == pauses
            ? Optional.of(pauses ? "the job is already paused" : "the job is not paused")
            : refusal().or(() -> pauses ? withoutState() : Optional.empty());
    if (refusal.isPresent()) {
      answer(request.request(), false, refusal.get(), fx);
      return;
    }
    state.pause(pauses);
    fx.note(pauses ? "job.paused" : "job.unpaused", request.reason());
    answer(
        request.request(),
        true,
        pauses ? "the job pauses after the current step" : "the job resumes",
        fx);
    if (pauses) {
      regroup("paused: " + request.reason(), fx);
    } else {
      state.gathersSince(fx.nowNs());
      groupLife.gather(fx);
    }
  }

  /** Surplus members become spares, and surplus spares end. */
  void resize(JobEvent.ResizeRequested request, Effects<JobEvent> fx) {
    var refusal = refusal().or(this::withoutState).or(() -> impossible(request));
    if (refusal.isPresent()) {
      answer(request.request(), false, refusal.get(), fx);
      return;
    }
    var spec = state.spec();
    boolean allNeeded = spec.minWorkers() == spec.workers();
    fx.note("job.resizing", request.reason());
    state.resize(
        new JobEvent.Resized(
            request.workers(),
            allNeeded ? request.workers() : Math.min(spec.minWorkers(), request.workers()),
            request.spares(),
            state.config().agents()),
        fx);
    answer(
        request.request(),
        true,
        "the job continues with %d workers and %d spares"
            .formatted(request.workers(), request.spares()),
        fx);
    boolean waits = state.phase() == Phase.GATHERING;
    int surplus = state.group().worldSize() - request.workers();
    // A group grows when its new workers are ready.
    if (!waits && surplus > 0) {
      regroup("resized: " + request.reason(), fx);
    } else {
      endSurplus(request, fx);
      groupLife.gather(fx);
    }
  }

  /** Cordoning a node ends its group. A group that is too small grows by an uncordoned node. */
  void rest(JobEvent.RestRequested request, Effects<JobEvent> fx) {
    var refusal = refusal().or(this::withoutState).or(() -> groupLife.rest(request, fx));
    var done = "node " + request.node() + (request.rest() ? " is cordoned" : " is uncordoned");
    answer(request.request(), refusal.isEmpty(), refusal.orElse(done), fx);
    if (refusal.isPresent()) {
      return;
    }
    if (request.rest() && state.phase() != Phase.GATHERING && state.group().spans(request.node())) {
      regroup(done, fx);
    } else {
      groupLife.gather(fx);
    }
  }

  /** The workers are replaced by new processes, which continue with the next step. */
  void reload(JobEvent.ReloadRequested request, Effects<JobEvent> fx) {
    var refusal = refusal().or(() -> groupLife.reloads().refusal(request));
    if (refusal.isPresent()) {
      answer(request.request(), false, refusal.get(), fx);
      return;
    }
    answer(request.request(), true, groupLife.reloads().begin(request, fx), fx);
    groupLife.gather(fx);
  }

  private Optional<String> refusal() {
    return state.ending() || state.saving() || ending.finishing()
        ? Optional.of("the job ends")
        : Optional.empty();
  }

  private Optional<String> withoutState() {
    return state.keepsStateAtHalt() ? Optional.empty() : Optional.of(Reloads.NO_STATE);
  }

  private Optional<String> impossible(JobEvent.ResizeRequested wanted) {
    final int places = fleet.places();
    if (wanted.workers() < 1 || wanted.spares() < 0) {
      return Optional.of(
          "impossible size: workers=%d spares=%d".formatted(wanted.workers(), wanted.spares()));
    }
    if (wanted.spares() > 0 && state.hasStandIns()) {
      return Optional.of("a spare runs the beginning of the script, which only --elastic allows");
    }
    try {
      state.config().sizes().require(wanted.workers());
    } catch (IllegalArgumentException e) {
      return Optional.of(e.getMessage());
    }
    if (state.files().atMost(wanted.workers()) != wanted.workers()) {
      return Optional.of(state.files().restriction());
    }
    return wanted.workers() + wanted.spares() > places
        ? Optional.of(
            "the nodes have slots for %d workers, spares included; wanted=%d; start another agent"
                .formatted(places, wanted.workers() + wanted.spares()))
        : Optional.empty();
  }

  private void regroup(String cause, Effects<JobEvent> fx) {
    if (state.grouped() || state.phase() == Phase.ORDERED) {
      groupLife.ending().regroup(cause, fx);
    }
  }

  /** The newest spares end first; spares that a growing group needs stay. */
  private void endSurplus(JobEvent.ResizeRequested wanted, Effects<JobEvent> fx) {
    var spares = fleet.spares();
    int missing = wanted.workers() - fleet.count().survivors();
    int kept = Math.clamp((long) wanted.spares() + missing, 0, spares.size());
    var surplus = shares.followsNodes() ? shares.surplus() : spares.subList(kept, spares.size());
    for (var spare : surplus) {
      var kill =
          new ToAgent.Kill(spare.id, state.spec().graceNs(), "the number of spares was reduced");
      orders.send(spare.id.node(), kill, fx);
    }
  }

  private static void answer(long request, boolean accepted, String text, Effects<JobEvent> fx) {
    fx.perform(new JobAction.Answer(request, accepted, text));
  }
}
