package dev.muster.master.job.journal;

import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.wire.WireCodec.Registration;
import java.util.List;

/** Wire ids of what the journal holds; part of the journal's format, so never reused. */
public final class JobJournal {
  private JobJournal() {}

  public static List<Registration> registrations() {
    return List.of(
        new Registration(JournalEntry.class, 200),
        new Registration(JobEvent.Started.class, 201),
        new Registration(JobEvent.FromAgent.class, 202),
        new Registration(JobEvent.LinkLost.class, 203),
        new Registration(JobEvent.StopRequested.class, 204),
        new Registration(JobEvent.Durable.class, 205),
        new Registration(JobEvent.NodeSilent.class, 206),
        new Registration(JobEvent.HealthCheck.class, 207),
        new Registration(JobEvent.Recheck.class, 208),
        new Registration(JobEvent.Overdue.class, 209),
        new Registration(JobEvent.ShutdownOverdue.class, 210),
        new Registration(JobEvent.StartOverdue.class, 211),
        new Registration(JobEvent.Wait.class, 212),
        new Registration(JobEvent.Beats.class, 213),
        new Registration(JobEvent.Seen.class, 214),
        new Registration(JobEvent.PersistDue.class, 215),
        new Registration(JobEvent.LastCheckpointOverdue.class, 216),
        new Registration(JobEvent.CopyDue.class, 217),
        new Registration(JobEvent.CheckpointRequested.class, 218),
        new Registration(JobEvent.LeaveDue.class, 219),
        new Registration(JobEvent.StopDue.class, 220),
        new Registration(JobEvent.Reopened.class, 221),
        new Registration(JobEvent.SalvageOverdue.class, 222),
        new Registration(JobEvent.CensusOverdue.class, 223),
        new Registration(JobEvent.SalvageRetry.class, 224),
        new Registration(JobEvent.Resized.class, 225),
        new Registration(JobEvent.Answered.class, 226),
        new Registration(JobEvent.HaltOverdue.class, 227),
        new Registration(JobEvent.Signalled.class, 228),
        new Registration(JobEvent.Carried.class, 229),
        new Registration(JobEvent.EndUntold.class, 230),
        new Registration(JobEvent.RangesUnknown.class, 231),
        new Registration(JobEvent.KnockDue.class, 239),
        new Registration(JobEvent.EpochBegun.class, 240),
        new Registration(JobEvent.EpochOverdue.class, 241),
        new Registration(JobEvent.NodesAlive.class, 242),
        new Registration(JobEvent.ReloadRequested.class, 243),
        new Registration(JobEvent.Revised.class, 244),
        new Registration(JobEvent.PauseRequested.class, 245),
        new Registration(JobEvent.ResizeRequested.class, 246),
        new Registration(JobEvent.RestRequested.class, 247),
        new Registration(JobEvent.GenerationsUsed.class, 248));
  }
}
