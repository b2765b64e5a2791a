package dev.muster.master.job.state;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/** What each member computes with: the GPU that its agent has named, or else its process. */
public final class WorkerDevices {
  /**
   * Something that can be blamed for wrong results.
   *
   * @param name such as {@code GPU 1} or {@code worker n0/1}
   * @param uuid the GPU's UUID; empty for a process
   */
  public record Device(NodeId node, String name, String uuid) {
    /** Returns whether it is a GPU. */
    public boolean isGpu() {
      return !uuid.isEmpty();
    }
  }

  private final Map<NodeId, List<ToMaster.AssignedGpu>> gpus = new TreeMap<>();

  /** Takes a node's newest report. */
  public void assigned(ToMaster.GpusAssigned report) {
    gpus.put(report.node(), report.gpus());
  }

  /** Returns the device of a member. */
  public Device of(WorkerId worker) {
    return gpus.getOrDefault(worker.node(), List.of()).stream()
        .filter(gpu -> gpu.worker().equals(worker))
        .findFirst()
        .map(gpu -> new Device(worker.node(), "GPU " + gpu.index(), gpu.uuid()))
        .orElse(new Device(worker.node(), "worker " + worker, ""));
  }
}
