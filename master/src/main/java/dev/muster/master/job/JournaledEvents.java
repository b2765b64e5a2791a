package dev.muster.master.job;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.message.ToMaster;

/**
 * Which events go to the journal. Both switches have no default, so a new event or message does not
 * compile until it is listed here. An event that affects a decision must be journaled, or replay
 * diverges.
 */
final class JournaledEvents {
  private JournaledEvents() {}

  static boolean includes(JobEvent event) {
    return switch (event) {
      case JobEvent.FromAgent(var _, var message) -> includes(message);
      // These are too frequent. Their consequence is an event of its own.
      case JobEvent.HealthCheck _, JobEvent.KnockDue _, JobEvent.AdmissionDue _ -> false;
      // NodeCare's events. The scheduler remembers its requests, and a notice is an event of its
      // own.
      case JobEvent.SchedulerReady _,
          JobEvent.SchedulerDue _,
          JobEvent.SchedulerAnswered _,
          JobEvent.FaultsDue _,
          JobEvent.GpuChecksDue _ ->
          false;
      case JobEvent.Started _,
          JobEvent.EpochBegun _,
          JobEvent.GenerationsUsed _,
          JobEvent.NodesAlive _,
          JobEvent.EpochOverdue _,
          JobEvent.Reopened _,
          JobEvent.Resized _,
          JobEvent.Carried _,
          JobEvent.Answered _,
          JobEvent.Beats _,
          JobEvent.LinkLost _,
          JobEvent.StopRequested _,
          JobEvent.Signalled _,
          JobEvent.CheckpointRequested _,
          JobEvent.PauseRequested _,
          JobEvent.ResizeRequested _,
          JobEvent.RestRequested _,
          JobEvent.ReloadRequested _,
          JobEvent.Revised _,
          JobEvent.LeaveDue _,
          JobEvent.StopDue _,
          JobEvent.Durable _,
          JobEvent.NodeSilent _,
          JobEvent.Recheck _,
          JobEvent.Overdue _,
          JobEvent.PersistDue _,
          JobEvent.CopyDue _,
          JobEvent.LastCheckpointOverdue _,
          JobEvent.SalvageOverdue _,
          JobEvent.CensusOverdue _,
          JobEvent.HaltOverdue _,
          JobEvent.SalvageRetry _,
          JobEvent.ShutdownOverdue _,
          JobEvent.StartOverdue _,
          JobEvent.EndUntold _,
          JobEvent.RangesUnknown _ ->
          true;
    };
  }

  private static boolean includes(ToMaster message) {
    return switch (message) {
      // These are too frequent. Their consequence is an event of its own, and the other effects of
      // heartbeats are journaled as a summary before the next entry.
      case ToMaster.Beat _, ToMaster.Knocked _, ToMaster.TakeRange _, ToMaster.DatasetRequest _ ->
          false;
      // Shown to the user.
      case ToMaster.StepTimes _,
          ToMaster.StepsPlanned _,
          ToMaster.WorkRate _,
          ToMaster.Gang _,
          ToMaster.WorkerTuned _,
          ToMaster.TransportChosen _,
          ToMaster.NoticesFailed _ ->
          false;
      // Repeated while in force. The notice that it may lead to is an event of its own.
      case ToMaster.NodesAtRisk _, ToMaster.GpusChecked _ -> false;
      // Only passed on to other agents, and sent again to each new master.
      case ToMaster.PreludeRecorded _, ToMaster.Profiled _ -> false;
      // Only answered, and sent again to each new master.
      case ToMaster.ResumeAsked _ -> false;
      // Passed on to other agents, and postpones timers, whose expiry is an event of its own.
      case ToMaster.Progressing _ -> false;
      case ToMaster.Register _,
          ToMaster.WorkerReady _,
          ToMaster.WorkerExited _,
          ToMaster.FilesLost _,
          ToMaster.MemoryShort _,
          ToMaster.GpusFailed _,
          ToMaster.GpusAssigned _,
          ToMaster.WorkerHung _,
          ToMaster.Revoked _,
          ToMaster.Halted _,
          ToMaster.LastSaved _,
          ToMaster.SnapshotsHeld _,
          ToMaster.GroupDiagnosed _,
          ToMaster.Reached _,
          ToMaster.WorkerFinished _,
          ToMaster.Fetching _,
          ToMaster.Starting _,
          ToMaster.StatesHeld _,
          ToMaster.RestoreFailed _,
          ToMaster.ShardsWritten _,
          ToMaster.SaveCost _,
          ToMaster.SavesFiles _,
          ToMaster.PartsHeld _,
          ToMaster.Salvaged _,
          ToMaster.CheckpointCommitted _,
          ToMaster.CheckpointsListed _,
          ToMaster.StorageUnchecked _,
          ToMaster.StorageChecked _,
          ToMaster.StoreOpened _,
          ToMaster.RanksMissing _,
          ToMaster.PeersTried _,
          ToMaster.NodeTried _,
          ToMaster.OutputRead _,
          ToMaster.HostFigures _,
          ToMaster.Refused _,
          ToMaster.Leaving _,
          ToMaster.Anomaly _,
          ToMaster.LossNotFinite _ ->
          true;
    };
  }
}
