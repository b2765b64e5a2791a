package dev.muster.worker.agent;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Keeps ranks off failed GPUs: kills the workers on them, and reports to the master how many
 * workers this node can still run. A Java trainer that uses no GPUs is not affected.
 */
final class GpuDuty {
  private static final String VISIBLE = "CUDA_VISIBLE_DEVICES";

  private final NodeId node;
  private final MasterLink link;
  private final Crew crew;
  private final Devices devices;
  private final RevokeDuty revoking;
  private final Set<String> barred = new HashSet<>(); // UUIDs
  private List<ToMaster.AssignedGpu> told = List.of();
  private AgentEvent.GpusChecked newest = new AgentEvent.GpusChecked(List.of(), null);

  GpuDuty(NodeId node, MasterLink link, Crew crew, Devices devices, RevokeDuty revoking) {
    this.node = node;
    this.link = link;
    this.crew = crew;
    this.devices = devices;
    this.revoking = revoking;
  }

  void checked(AgentEvent.GpusChecked event, Effects<AgentEvent> fx) {
    newest = event;
    if (link.terms() != null) {
      var before = devices.failed();
      devices.checked(ofJob(link.terms().job().worker()));
      if (!devices.failed().equals(before)) {
        exclude(fx);
      }
      tellAssigned(fx);
    }
  }

  /** Reports the node's check of its GPUs, and bars those whose matmul was wrong. */
  void timed(ToMaster.GpusChecked check, Effects<AgentEvent> fx) {
    link.tell(check, fx);
    var wrong = check.gpus().stream().filter(gpu -> !gpu.right() && !gpu.uuid().isEmpty());
    bar(wrong.map(ToMaster.GpuTime::uuid).toList(), fx);
  }

  /** Treats these GPUs as failed from now on. */
  void bar(List<String> uuids, Effects<AgentEvent> fx) {
    barred.addAll(uuids);
    checked(newest, fx);
  }

  /** Reports changes in who has which GPU, so that the master can blame a GPU for its rank. */
  void tellAssigned(Effects<AgentEvent> fx) {
    var assigned = devices.assigned();
    if (!assigned.isEmpty() && !assigned.equals(told)) {
      told = assigned;
      link.tell(new ToMaster.GpusAssigned(node, assigned), fx);
    }
  }

  /** The job is known from the first welcome on, and a new master may not know of the failures. */
  void welcomed(Effects<AgentEvent> fx) {
    devices.checked(ofJob(link.terms().job().worker()));
    exclude(fx);
    told = List.of();
    tellAssigned(fx);
  }

  private GpuStatus unlessBarred(GpuStatus gpu) {
    return barred.contains(gpu.uuid()) && !gpu.failed()
        ? new GpuStatus(gpu.index(), gpu.uuid(), ToAgent.BarGpus.FAULT, false, gpu.passingFaults())
        : gpu;
  }

  /** Returns the GPUs that the job would use; none before the job is known. */
  List<GpuStatus> ofJob() {
    return link.terms() == null ? List.of() : ofJob(link.terms().job().worker());
  }

  private List<GpuStatus> ofJob(JobSpec.WorkerSpec worker) {
    boolean script = !worker.managed() || worker.ownGroups();
    return script || worker.gpus() != JobSpec.Gpus.OFF
        ? GpuStatus.visible(
            newest.gpus().stream().map(this::unlessBarred).toList(),
            worker.environment().getOrDefault(VISIBLE, newest.visible()))
        : List.of();
  }

  /** The report goes first, so that the master knows the limit when the group ends. */
  private void exclude(Effects<AgentEvent> fx) {
    if (devices.failed().isEmpty()) {
      return;
    }
    var useless =
        crew.all().stream()
            .filter(w -> w.finished() == null && devices.culprit(w.id()).isPresent())
            .map(LocalWorker::id)
            .toList();
    String failed = devices.failed().stream().map(GpuDuty::name).collect(Collectors.joining(", "));
    fx.note("gpu.failed", failed + "; soundGpus=" + devices.sound().size());
    link.tell(new ToMaster.GpusFailed(node, failed, devices.sound().size(), useless), fx);
    useless.forEach(id -> kill(id, name(devices.culprit(id).orElseThrow()) + " has failed", fx));
  }

  private static String name(GpuStatus gpu) {
    return "GPU %d (%s)".formatted(gpu.index(), gpu.fault());
  }

  /** Kills a rank that has no GPU, because the master placed it before it knew of a failure. */
  void requireDevice(WorkerId rank, Effects<AgentEvent> fx) {
    if (!devices.has(rank)) {
      kill(rank, "no sound GPU is free for it", fx);
    }
  }

  private void kill(WorkerId id, String reason, Effects<AgentEvent> fx) {
    if (crew.find(id).filter(worker -> !worker.lost()).isPresent()) {
      crew.kill(id, 0, reason, fx);
      revoking.lost(id, "killed, " + reason, fx);
    }
  }
}
