package dev.muster.worker.agent;

import dev.muster.protocol.Member;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.topology.Mesh;
import dev.muster.protocol.topology.SmallerMeshes;

/**
 * What each local member is told of its group: its place, what it starts from and what it saves.
 */
final class MemberForms {
  private final MasterLink link;
  private final CheckpointDuty checkpoints;
  private final Devices devices;

  MemberForms(MasterLink link, CheckpointDuty checkpoints, Devices devices) {
    this.devices = devices;
    this.link = link;
    this.checkpoints = checkpoints;
  }

  /** Before any member is told. */
  void begin(LocalGroup group) {
    devices.assign(group.members().stream().map(Member::worker).toList());
  }

  /** False if failed GPUs have left none for it. */
  boolean hasDevice(Member member) {
    return devices.has(member.worker());
  }

  ToWorker.Form of(LocalGroup group, Member member, int localRank) {
    var start = group.start();
    var restore = start.restore();
    int saveEvery = checkpoints.saveEvery(localRank);
    var form =
        new ToWorker.Form(
                group.generation().number(),
                member.rank(),
                group.worldSize(),
                localRank,
                start.step(),
                start.sourceRank(),
                start.needState(),
                restore == null ? null : medium(restore.from()),
                restore == null ? 0 : restore.generation().number(),
                saveEvery,
                saveEvery == 0 ? 0 : checkpoints.shard(member),
                saveEvery == 0 ? 0 : checkpoints.shards(),
                /* hosts= */ null,
                /* leaders= */ null,
                /* hostOf= */ null,
                /* device= */ null,
                /* skipped= */ null,
                /* mesh= */ null,
                /* checks= */ null)
            .without(start.skipped())
            .checking(start.checks())
            .in(layout(group.worldSize()));
    return usesDevices() ? form.on(devices.of(member.worker())) : form;
  }

  /** Null: the job's own. */
  private String layout(int ranks) {
    var settings = link.terms().job().worker().settings();
    return settings.containsKey(SmallerMeshes.SETTING)
        ? SmallerMeshes.of(settings).with(ranks).map(Mesh::stored).orElse(null)
        : null;
  }

  private boolean usesDevices() {
    var worker = link.terms().job().worker();
    return worker.gpus() != JobSpec.Gpus.OFF || worker.ownGroups();
  }

  static String medium(ToAgent.Medium medium) {
    return switch (medium) {
      case MEMORY -> ToWorker.Form.MEMORY;
      case STORAGE -> ToWorker.Form.STORAGE;
    };
  }
}
