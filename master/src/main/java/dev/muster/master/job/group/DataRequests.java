package dev.muster.master.job.group;

import dev.muster.master.job.data.Datasets;
import dev.muster.master.job.data.Lending;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;

/** Passes on the ranks' requests for data, unless only a former master knew their leases. */
public final class DataRequests {
  private final JobView job;
  private final Lending lending;
  private final Datasets datasets;

  /** Creates the requests of one job. */
  public DataRequests(JobView job, Lending lending, Datasets datasets) {
    this.job = job;
    this.lending = lending;
    this.datasets = datasets;
  }

  void formed() {
    lending.formed();
    datasets.formed();
  }

  /** A rank asks for a part of a dataset that is known by name. */
  public void asked(ToMaster.DatasetRequest ask, Effects<JobEvent> fx) {
    if (lentByFormer() && ask.verb() != ToMaster.DatasetVerb.LEAVE) {
      askAnew(fx);
    } else {
      datasets.asked(ask, fx);
    }
  }

  /** A rank asks for a range of its step's samples. */
  public void take(ToMaster.TakeRange take, Effects<JobEvent> fx) {
    if (lentByFormer() && job.isNewest(take.generation())) {
      askAnew(fx);
    } else {
      lending.take(take, fx);
    }
  }

  /** Whether only a former master knows which rank has which ranges, which are not journaled. */
  boolean lentByFormer() {
    return job.grouped() && job.nodesReturn();
  }

  /**
   * Schedules the end of a group whose data leases only a former master knew. The rank gets no
   * answer, and asks again. Requests are not journaled, but the event that ends the group is.
   */
  private void askAnew(Effects<JobEvent> fx) {
    fx.timer("ranges", 0, new JobEvent.RangesUnknown(job.group().generation()));
  }
}
