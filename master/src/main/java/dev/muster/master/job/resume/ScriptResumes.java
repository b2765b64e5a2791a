package dev.muster.master.job.resume;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.resume.Kinship.Sign;
import dev.muster.master.job.resume.ResumeRule.Decision;
import dev.muster.master.job.resume.ResumeRule.Own;
import dev.muster.master.job.resume.ResumeRule.State;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.local.RestoreProblem;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToAgent.Resume;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.ResumeAsked;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Decides between the state that a script's ranks have read, the script's own checkpoint and step
 * 0. An answer changes nothing here, so a question may be repeated and is not journaled.
 */
public final class ScriptResumes {
  private static final String UNCLEAR =
      "its training has ended, and Muster cannot tell whether the script now begins the same one or"
          + " its next";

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

  private ToAgent.ResumeChosen ofState(ResumeAsked asked) {
    var own = new Own(asked.ownStep(), asked.formerOwnStep());
    if (asked.step() == 0) {
      return answer(asked, choice.decide(null, own, search.storageProblem()));
    }
    var signs = Sign.named(asked.signs());
    if (job.revision().number() > 0) { // a reload gives the same training other arguments
      signs.remove(Sign.OTHER_ARGUMENTS);
    }
    var kinship = Kinship.of(signs, own.step() > 0);
    if (kinship == Kinship.ANOTHER) { // the storage may have a state of this training
      var decision = ResumeRule.decide(List.of(), own, search.storageProblem());
      return decision instanceof Decision.Refuse
          ? answer(asked, decision)
          : new ToAgent.ResumeChosen(asked.ticket(), Resume.ANOTHER, "");
    }
    String misfit =
        switch (kinship) {
          case CHANGED -> asked.change();
          case UNCLEAR -> UNCLEAR;
          case SAME, ANOTHER -> asked.misfit();
        };
    int bound = asked.boundWorldSize();
    if (misfit.isEmpty() && bound > 0 && bound != job.group().worldSize()) {
      if (own.step() == 0) {
        return new ToAgent.ResumeChosen(asked.ticket(), Resume.SIZE, "");
      }
      misfit =
          "%d ranks have saved it, and there are %d now".formatted(bound, job.group().worldSize());
    }
    return answer(
        asked, choice.decide(stateOf(asked.step(), misfit), own, search.storageProblem()));
  }

  private static State stateOf(long step, String misfit) {
    return new State(
        step, misfit.isEmpty() ? List.of() : List.of(RestoreProblem.MISMATCH.tagged(misfit)));
  }

  /** Such a training needs no storage of Muster, so only a state that is known stops it. */
  private ToAgent.ResumeChosen withoutSnapshots(ResumeAsked asked) {
    var held = asked.holdings();
    long newest =
        Stream.of(
                Stream.of(search.newestInMemory()),
                held.snapshots().stream().map(ToMaster.Snapshot::step),
                held.stored().stream().map(ToMaster.Stored::step),
                held.damagedSteps().stream())
            .flatMap(steps -> steps)
            .reduce(0L, Math::max);
    boolean mayBeOfAnother = Sign.named(asked.signs()).contains(Sign.HAS_SEVERAL);
    var states =
        newest == 0 || mayBeOfAnother ? List.<State>of() : List.of(stateOf(newest, asked.misfit()));
    return answer(asked, ResumeRule.decide(states, Own.NONE, ""));
  }

  private static ToAgent.ResumeChosen answer(ResumeAsked asked, Decision decision) {
    long ticket = asked.ticket();
    return switch (decision) {
      case Decision.FromState _ -> new ToAgent.ResumeChosen(ticket, Resume.STATE, "");
      case Decision.FromOwnCheckpoint(var why) -> new ToAgent.ResumeChosen(ticket, Resume.OWN, why);
      case Decision.FromStepZero _ -> new ToAgent.ResumeChosen(ticket, Resume.START, "");
      case Decision.Refuse(var why) -> new ToAgent.ResumeChosen(ticket, Resume.REFUSE, why);
    };
  }

  /** Gives every state another load, since the loads that have failed were those of other code. */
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
        && choice.afterFailure(search.hasState(), problem) instanceof Decision.Refuse(var why)) {
      refusal = Optional.of(why);
    }
    refusal.ifPresent(_ -> choice.forget());
    return refusal;
  }
}
