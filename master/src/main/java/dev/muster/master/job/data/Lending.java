package dev.muster.master.job.data;

import dev.muster.master.data.Consumer;
import dev.muster.master.data.StepRanges;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.worker.data.Sampler;
import java.util.function.BooleanSupplier;

/**
 * Lends the members of the newest group ranges of their steps. A request that gets no answer is
 * made again, so nothing is kept for a node that is away.
 */
public final class Lending {
  private final JobView job;
  private final AgentCommands orders;
  private final transient BooleanSupplier mayStep;
  private StepRanges ranges; // of the newest group; null before its first request

  /**
   * @param mayStep whether members of the group may make a step
   */
  public Lending(JobView job, AgentCommands orders, BooleanSupplier mayStep) {
    this.job = job;
    this.orders = orders;
    this.mayStep = mayStep;
  }

  /** A group was formed: it begins with what its start step has left. */
  public void formed() {
    ranges = null;
  }

  public void take(ToMaster.TakeRange take, Effects<JobEvent> fx) {
    boolean current =
        mayStep.getAsBoolean()
            && take.generation().equals(job.group().generation())
            && job.group().contains(take.worker());
    if (!current) {
      fx.note("range.refused", "refused: a range request from a group that has ended: " + take);
      return;
    }
    var problem = problem(take);
    if (!problem.isEmpty()) {
      var none = new StepRanges.Lent(take.step(), take.request(), 0, 0, 0);
      answer(take, none, problem, fx);
      return;
    }
    ranges
        .take(Consumer.of(take.worker()), take.step(), take.request())
        .ifPresentOrElse(
            lent -> answer(take, lent, "", fx),
            () -> fx.note("range.refused", "refused: a range out of turn: " + take));
  }

  /** Why this worker can have no ranges at all; empty when it can. */
  private String problem(ToMaster.TakeRange take) {
    var data = job.spec().data();
    if (!data.leased()) {
      return "ranges are not leased in this mode: expected muster.data.mode = leased actual=step";
    }
    var sampler = new Sampler(job.spec().seed(), take.samples(), take.globalBatch());
    if (ranges == null) {
      ranges = new StepRanges(job.group().generation(), job.startStep(), sampler, data.rangeSize());
    }
    return ranges.sampler().equals(sampler)
        ? ""
        : "workers name different data sets: expected=%s actual=%s; every worker must build the same trainer"
            .formatted(ranges.sampler(), sampler);
  }

  private void answer(
      ToMaster.TakeRange take, StepRanges.Lent lent, String problem, Effects<JobEvent> fx) {
    orders.send(
        take.worker().node(),
        new ToAgent.Lend(
            take.worker(),
            take.generation(),
            lent.step(),
            lent.request(),
            lent.epoch(),
            lent.from(),
            lent.count(),
            problem),
        fx);
  }
}
