package dev.muster.master.job.journal;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.Generation;
import dev.muster.protocol.message.ToMaster;
import java.util.ArrayList;
import java.util.List;

/** What entries of a journal come to in short, one after the other. Pure. */
public final class JournalSummary {
  private JournalSummary() {}

  /** And what this event says besides. */
  public static JobEvent.Carried with(JobEvent.Carried sum, JobEvent event) {
    return switch (event) {
      case JobEvent.Carried newer -> newer;
      case JobEvent.Durable(var generation) -> of(sum, generation, sum.committedStep());
      case JobEvent.Beats(var committedStep, var _) -> of(sum, sum.generation(), committedStep);
      case JobEvent.Resized size ->
          new JobEvent.Carried(
              sum.generation(), sum.committedStep(), sum.stored(), sum.skipped(), size);
      case JobEvent.FromAgent(var _, ToMaster.CheckpointCommitted told)
          when told.problem().isEmpty() ->
          stored(sum, new ToMaster.Stored(told.generation(), told.step()));
      default -> sum;
    };
  }

  private static JobEvent.Carried of(JobEvent.Carried sum, Generation generation, long step) {
    return new JobEvent.Carried(generation, step, sum.stored(), sum.skipped(), sum.size());
  }

  private static JobEvent.Carried stored(JobEvent.Carried sum, ToMaster.Stored newest) {
    var all = new ArrayList<>(sum.stored());
    all.add(newest);
    return new JobEvent.Carried(
        sum.generation(), sum.committedStep(), List.copyOf(all), sum.skipped(), sum.size());
  }
}
