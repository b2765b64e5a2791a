package dev.muster.protocol.wire;

import dev.muster.protocol.Exit;
import dev.muster.protocol.ExitEvidence;
import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.OverheadTime;
import dev.muster.protocol.RunId;
import dev.muster.protocol.TrainingTime;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.BulkCarrier;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.job.TrainingChecks;
import dev.muster.protocol.message.NodeHistory;
import dev.muster.protocol.message.NodeProfile;
import dev.muster.protocol.message.Standby;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMasters;
import dev.muster.protocol.wire.WireCodec.Registration;
import java.util.List;
import java.util.Map;

/**
 * The numbers of all types of the agent link. They are the wire format: never change one, never
 * give a retired one to another type. 0 to 9 are Kryo's primitives and String, 10 to 19
 * collections, 20 to 49 values, 50 to 99 and 150 to 199 messages from agents and their parts, 100
 * to 139 messages from the master, 140 to 149 messages between masters, and from {@link
 * WireCodec#FIRST_FREE_ID} on the types that a user of the codec adds. A new type takes any unused
 * number from 20 to 199 if its range is full.
 */
final class WireTypes {
  static final Registration LIST = new Registration(List.class, 10);
  static final Registration MAP = new Registration(Map.class, 11);

  static final List<Registration> LINK =
      List.of(
          new Registration(NodeId.class, 20),
          new Registration(WorkerId.class, 21),
          new Registration(Generation.class, 22),
          new Registration(Member.class, 23),
          new Registration(Group.class, 24),
          new Registration(RunId.class, 25),
          new Registration(Exit.class, 26),
          new Registration(JobSpec.class, 30),
          new Registration(JobSpec.Hang.class, 31),
          new Registration(JobSpec.Fault.class, 32),
          new Registration(JobSpec.WorkerSpec.class, 33),
          new Registration(JobSpec.Checkpoint.class, 34),
          new Registration(JobSpec.Data.class, 35),
          new Registration(JobSpec.Gpus.class, 36),
          new Registration(JobSpec.Store.class, 37),
          new Registration(JobSpec.Groups.class, 38),
          new Registration(TrainingChecks.class, 39),
          new Registration(TrainingChecks.SpikeRule.class, 40),
          new Registration(ToMaster.Register.class, 50),
          new Registration(ToMaster.WorkerReport.class, 51),
          new Registration(ToMaster.Beat.class, 52),
          new Registration(ToMaster.NodeDigest.class, 53),
          new Registration(ToMaster.WorkerReady.class, 54),
          new Registration(ToMaster.WorkerExited.class, 55),
          new Registration(ToMaster.WorkerHung.class, 56),
          new Registration(ToMaster.Revoked.class, 57),
          new Registration(ToMaster.Survivor.class, 58),
          new Registration(ToMaster.Reached.class, 59),
          new Registration(ToMaster.Milestone.class, 60),
          new Registration(ToMaster.WorkerFinished.class, 61),
          new Registration(ToMaster.Refused.class, 62),
          new Registration(ToMaster.Leaving.class, 63),
          new Registration(ToMaster.Snapshot.class, 64),
          new Registration(ToMaster.RestoreFailed.class, 65),
          new Registration(ToMaster.ShardsWritten.class, 66),
          new Registration(ToMaster.CheckpointCommitted.class, 67),
          new Registration(ToMaster.CheckpointsListed.class, 68),
          new Registration(ToMaster.Stored.class, 69),
          new Registration(ToMaster.TakeRange.class, 70),
          new Registration(ToMaster.Fetching.class, 71),
          new Registration(ToMaster.Progressing.class, 184),
          new Registration(ToMaster.Starting.class, 185),
          new Registration(ToAgent.OthersProgress.class, 148),
          new Registration(ToAgent.Interrupt.class, 146),
          new Registration(ToMaster.DatasetRequest.class, 72),
          new Registration(ToMaster.DatasetVerb.class, 73),
          new Registration(ToMaster.Salvaged.class, 74),
          new Registration(ToMaster.SaveCost.class, 75),
          new Registration(ToMaster.GroupDiagnosed.class, 76),
          new Registration(ToMaster.StoreOpened.class, 77),
          new Registration(ToMaster.RanksMissing.class, 78),
          new Registration(ToMaster.StepTimes.class, 79),
          new Registration(ToMaster.RankTime.class, 80),
          new Registration(TrainingTime.class, 192),
          new Registration(OverheadTime.class, 193),
          new Registration(ToMaster.StepsPlanned.class, 81),
          new Registration(ToMaster.Halted.class, 82),
          new Registration(ToMaster.LastSaved.class, 83),
          new Registration(ToMaster.SnapshotsHeld.class, 84),
          new Registration(ToMaster.Knocked.class, 89),
          new Registration(ToMaster.LossNotFinite.class, 90),
          new Registration(ToMaster.PartsHeld.class, 91),
          new Registration(ToMaster.OutputRead.class, 92),
          new Registration(ToMaster.HostFigures.class, 97),
          new Registration(ToMaster.WorkerMemory.class, 98),
          new Registration(ToMaster.Gpu.class, 99),
          new Registration(ToMaster.PeersTried.class, 95),
          new Registration(ToMaster.Unreached.class, 96),
          new Registration(ToMaster.NodeTried.class, 93),
          new Registration(ToMaster.WorkerTuned.class, 94),
          new Registration(ExitEvidence.class, 150),
          new Registration(ToMaster.FilesLost.class, 151),
          new Registration(ToMaster.MemoryShort.class, 194),
          new Registration(ToMaster.SavesFiles.class, 195),
          new Registration(ToMaster.GpusFailed.class, 152),
          new Registration(ToMaster.Anomaly.class, 153),
          new Registration(ToMaster.GpusAssigned.class, 154),
          new Registration(ToMaster.AssignedGpu.class, 155),
          new Registration(ToMaster.NoticesFailed.class, 180),
          new Registration(ToMaster.NodesAtRisk.class, 198),
          new Registration(ToMaster.NodeRisk.class, 199),
          new Registration(ToMaster.TransportChosen.class, 188),
          new Registration(BulkCarrier.class, 189),
          new Registration(NodeHistory.class, 160),
          new Registration(ToAgent.Welcome.class, 100),
          new Registration(ToAgent.Lease.class, 101),
          new Registration(ToAgent.Launch.class, 102),
          new Registration(ToAgent.Place.class, 103),
          new Registration(ToAgent.Meeting.class, 41),
          new Registration(ToAgent.Form.class, 104),
          new Registration(ToAgent.Revoke.class, 105),
          new Registration(ToAgent.Kill.class, 106),
          new Registration(ToAgent.Restore.class, 108),
          new Registration(ToAgent.Medium.class, 109),
          new Registration(ToAgent.Persist.class, 110),
          new Registration(ToAgent.CommitCheckpoint.class, 111),
          new Registration(ToAgent.Copy.class, 112),
          new Registration(ToAgent.HoldSnapshots.class, 165),
          new Registration(ToAgent.Peer.class, 113),
          new Registration(ToAgent.Fetch.class, 114),
          new Registration(ToAgent.ShardAt.class, 115),
          new Registration(ToAgent.ListCheckpoints.class, 116),
          new Registration(ToAgent.Lend.class, 117),
          new Registration(ToAgent.DatasetReply.class, 118),
          new Registration(ToAgent.Salvage.class, 119),
          new Registration(ToAgent.Cut.class, 120),
          new Registration(ToAgent.HostPart.class, 121),
          new Registration(ToAgent.SaveEvery.class, 122),
          new Registration(ToAgent.OpenStore.class, 123),
          new Registration(ToAgent.CloseStore.class, 124),
          new Registration(ToAgent.Halt.class, 125),
          new Registration(ToAgent.SaveLast.class, 126),
          new Registration(ToAgent.Elsewhere.class, 127),
          new Registration(ToAgent.ReadOutput.class, 128),
          new Registration(ToAgent.ReadStack.class, 129),
          new Registration(ToAgent.RunEnd.class, 130),
          new Registration(ToAgent.Rejected.class, 131),
          new Registration(ToAgent.BarGpus.class, 132),
          new Registration(ToAgent.DiscardStates.class, 133),
          new Registration(ToAgent.RecordDoubts.class, 134),
          new Registration(ToAgent.TryPeers.class, 135),
          new Registration(ToAgent.TryNode.class, 136),
          new Registration(ToAgent.OfferPrelude.class, 137),
          new Registration(ToMaster.PreludeRecorded.class, 170),
          new Registration(NodeProfile.class, 181),
          new Registration(ToMaster.Profiled.class, 182),
          new Registration(ToAgent.ExpectRanks.class, 183),
          new Registration(ToAgent.CheckStorage.class, 138),
          new Registration(ToMaster.StorageUnchecked.class, 171),
          new Registration(ToMaster.StorageChecked.class, 172),
          new Registration(ToAgent.Reload.class, 190),
          new Registration(Revision.class, 191),
          new Registration(ToAgent.Knock.class, 139),
          new Registration(Standby.Wanted.class, 196),
          new Registration(Standby.Leader.class, 197),
          new Registration(ToMasters.Part.class, 140),
          new Registration(ToMasters.Subject.class, 141),
          new Registration(ToMaster.WorkRate.class, 173),
          new Registration(ToMaster.GpusChecked.class, 174),
          new Registration(ToMaster.GpuTime.class, 175),
          new Registration(ToAgent.TimeGpus.class, 149),
          new Registration(ToMaster.Gang.class, 176),
          new Registration(ToAgent.Gang.class, 147),
          new Registration(ToMaster.Holdings.class, 161),
          new Registration(ToMaster.StatesHeld.class, 162),
          new Registration(ToMaster.ResumeAsked.class, 163),
          new Registration(ToAgent.StateChosen.class, 166),
          new Registration(ToAgent.ResumeChosen.class, 167),
          new Registration(ToAgent.Resume.class, 168),
          new Registration(ToAgent.Shutdown.class, 107));

  private WireTypes() {}
}
