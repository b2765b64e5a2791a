package dev.muster.master.job.resume;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.resume.ResumeRule.Decision;
import dev.muster.master.job.resume.ResumeRule.Own;
import dev.muster.master.job.resume.ResumeRule.State;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.local.RestoreProblem;
import dev.muster.protocol.message.ToAgent.Resume;
import dev.muster.protocol.message.ToAgent.ResumeChosen;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.ResumeAsked;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Stream;

/**
 * Decides between the state that a script's ranks have read, the script's own checkpoint and step
 * 0. An answer changes nothing here, so a question may be repeated and is not journaled.
 */
public final class ScriptResumes {
  private static final String UNCLEAR =
      "its training has ended, and Muster cannot tell whether the script now begins the same one or"
          + " its next";
  private static final String RENAMED = "; if that is the same training, add --accept-changes";
  private static final String DOUBT =
      "the saved state is restored, although %s; if the script now skips its first training, stop"
          + " it and start a new run";

  private final JobState job;
  private final AgentCommands orders;
  private final StateChoice choice;
  private final StateSearch search;

  /** Creates the decisions for the scripts of one job. */
  public ScriptResumes(JobState job, AgentCommands orders, StateChoice choice, StateSearch search) {
    this.job = job;
    this.orders = orders;
    this.choice = choice;
    this.search = search;
  }

  /** Answers also for a group that has ended, because the rank waits. */
  public void asked(ResumeAsked asked, Effects<JobEvent> fx) {
    var answer = asked.holdings() == null ? ofState(asked) : withoutSnapshots(asked);
    orders.send(asked.node(), answer, fx);
  }

  private ResumeChosen ofState(ResumeAsked asked) {
    var signs = Sign.named(asked.signs());
    var own = ownOf(asked, signs);
    if (asked.step() == 0) {
      return answer(asked, choice.decide(null, own, search.storageProblem()));
    }
    if (job.revision().number() > 0) { // a reload gives the same training other arguments
      signs.remove(Sign.OTHER_ARGUMENTS);
    }
    boolean hasOwn = own.canReplace(asked.step());
    var kinship = Kinship.of(signs, hasOwn);
    if (kinship == Kinship.ANOTHER) { // the storage may have a state of this training
      var decision = ResumeRule.decide(List.of(), own, search.storageProblem());
      return decision instanceof Decision.Refuse
          ? answer(asked, decision)
          : new ResumeChosen(asked.ticket(), Resume.ANOTHER, "", hasOwn);
    }
    String misfit =
        switch (kinship) {
          case CHANGED -> asked.change();
          case UNCLEAR -> UNCLEAR;
          case RENAMED -> asked.change() + RENAMED;
          case SAME, LIKELY_SAME, ANOTHER -> asked.misfit();
        };
    int bound = asked.boundWorldSize();
    boolean isResizeRequested = bound < job.spec().minWorkers() || bound > job.spec().workers();
    boolean converts = isResizeRequested && signs.contains(Sign.RESIZES_ON_REQUEST);
    if (misfit.isEmpty() && bound > 0 && bound != job.group().worldSize() && !converts) {
      if (!hasOwn) {
        return new ResumeChosen(asked.ticket(), Resume.SIZE, "", false);
      }
      misfit =
          "%d ranks have saved it, and there are %d now".formatted(bound, job.group().worldSize());
    }
    var decision = choice.decide(stateOf(asked.step(), misfit), own, search.storageProblem());
    String doubt = kinship == Kinship.LIKELY_SAME ? DOUBT.formatted(asked.change()) : "";
    return decision instanceof Decision.FromState
        ? new ResumeChosen(asked.ticket(), Resume.STATE, doubt, hasOwn)
        : answer(asked, decision);
  }

  /**
   * Within a run, only a lost disk and no user can have set the script's checkpoints back. The
   * snapshot of a training in place is then usually one step behind the script's checkpoint, and
   * has more of the state. The snapshot is further behind if later snapshots have had no room.
   */
  static Own ownOf(ResumeAsked asked, Set<Sign> signs) {
    if (signs.containsAll(Set.of(Sign.HAS_TRAINED, Sign.IN_PLACE, Sign.IN_MEMORY))
        && asked.ownStep() <= asked.step() + 1) {
      return Own.NONE;
    }
    boolean mayGoOn = signs.contains(Sign.HAS_TRAINED) || signs.contains(Sign.ACCEPTS_CHANGES);
    return new Own(
        asked.ownStep(), asked.firstOwnStep(), mayGoOn ? List.of() : asked.savedOwnSteps());
  }

  private static State stateOf(long step, String misfit) {
    return new State(
        step, misfit.isEmpty() ? List.of() : List.of(RestoreProblem.MISMATCH.tagged(misfit)));
  }

  /**
   * A training without snapshots needs no storage of Muster, so only a known state stops it. After
   * a training that has ended, a plain loop may be the script's next training.
   */
  private ResumeChosen withoutSnapshots(ResumeAsked asked) {
    var held = asked.holdings();
    long newest =
        Stream.of(
                Stream.of(search.newestInMemory()),
                held.snapshots().stream().map(ToMaster.Snapshot::step),
                held.stored().stream().map(ToMaster.Stored::step),
                held.damagedSteps().stream())
            .flatMap(steps -> steps)
            .reduce(0L, Math::max);
    var signs = Sign.named(asked.signs());
    boolean mayBeOfAnother =
        signs.contains(Sign.HAS_SEVERAL)
            || signs.contains(Sign.PLAIN_LOOP) && signs.contains(Sign.HAS_ENDED);
    var states =
        newest == 0 || mayBeOfAnother ? List.<State>of() : List.of(stateOf(newest, asked.misfit()));
    return answer(asked, ResumeRule.decide(states, Own.NONE, ""));
  }

  private ResumeChosen answer(ResumeAsked asked, Decision decision) {
    long ticket = asked.ticket();
    return switch (decision) {
      case Decision.FromState _ -> new ResumeChosen(ticket, Resume.STATE, "", false);
      case Decision.FromOwnCheckpoint(var why) -> new ResumeChosen(ticket, Resume.OWN, why, true);
      case Decision.FromStepZero _ -> new ResumeChosen(ticket, Resume.START, "", false);
      case Decision.Refuse refusal ->
          new ResumeChosen(ticket, Resume.REFUSE, refusal.reason(job.config().run()), false);
    };
  }

  /** Gives every state another load, since the failed loads ran other code. */
  public void forget() {
    choice.forget();
  }

  /**
   * The ranks of a command have not loaded their state, and exit.
   *
   * @return the refusal that ends the job; empty: the next ranks get this or an older state, or
   *     leave the resume to the script
   */
  public Optional<String> failed(NodeId node, String problem) {
    var refusal = Optional.of(problem).filter(LoadReport::isRefusal);
    if (refusal.isEmpty()
        && choice.loading().filter(saved -> choice.failed(saved, node, problem)).isPresent()
        && choice.afterFailure(search.hasState(), problem) instanceof Decision.Refuse decision) {
      refusal = Optional.of(decision.reason(job.config().run()));
    }
    refusal.ifPresent(_ -> choice.forget());
    return refusal;
  }
}
