package dev.muster.master.job;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;

/**
 * The parts of a job that check, replace and request nodes. They see each event after the job, and
 * outside its journal: a decision of theirs reaches the job as an event of its own.
 */
record NodeCare(GpuChecks gpus, FaultyNodes faults, NodeReplacement replacement) {
  void after(JobEvent event, Effects<JobEvent> fx) {
    switch (event) {
      case JobEvent.SchedulerReady ready -> replacement.ready(ready, fx);
      case JobEvent.SchedulerDue _ -> replacement.due(fx);
      case JobEvent.SchedulerAnswered answer -> replacement.answered(answer, fx);
      case JobEvent.GpuChecksDue _ -> gpus.due(fx);
      case JobEvent.FaultsDue _ -> {
        faults.due(fx);
        replacement.changed(fx);
      }
      case JobEvent.FromAgent(var _, var message) -> heard(message, fx);
      case JobEvent.HealthCheck _, JobEvent.KnockDue _, JobEvent.AdmissionDue _ -> {}
      case JobEvent.Answered _ -> {} // only the answer that follows these can change the group
      default -> changed(fx);
    }
  }

  private void heard(ToMaster message, Effects<JobEvent> fx) {
    switch (message) {
      case ToMaster.Beat _, ToMaster.Knocked _ -> {}
      case ToMaster.GpusChecked check -> gpus.checked(check, fx);
      case ToMaster.Register register -> {
        gpus.registered(register.node(), fx);
        changed(fx);
      }
      default -> changed(fx);
    }
  }

  private void changed(Effects<JobEvent> fx) {
    faults.changed(fx);
    replacement.changed(fx);
  }
}
