package dev.muster.worker.agent;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.TreeMap;
import java.util.stream.IntStream;

/**
 * Which GPU of this node each member of its group has: no two the same, and a worker keeps its own
 * from group to group, since its tensors are there. A spare has none, so that it can take over the
 * GPU of a lost rank.
 *
 * <p>A device is a position among the job's GPUs. While all GPUs are sound, there may be more
 * devices than GPUs: ranks share them in turn, or use none. Once a GPU has failed, a newcomer gets
 * only a sound GPU that has no rank, and new processes see only the sound GPUs.
 */
final class Devices {
  private final Map<WorkerId, Integer> held = new TreeMap<>();

  /** The devices that a worker sees, if it was started after a failure. */
  private final Map<WorkerId, List<Integer>> restricted = new TreeMap<>();

  private List<GpuStatus> gpus = List.of();

  /** Takes the newest status of the GPUs that the job's processes may use, in CUDA's order. */
  void checked(List<GpuStatus> visible) {
    gpus = List.copyOf(visible);
  }

  List<GpuStatus> failed() {
    return gpus.stream().filter(GpuStatus::failed).toList();
  }

  /** The devices whose GPUs have not failed, ascending. */
  List<Integer> sound() {
    return IntStream.range(0, gpus.size()).filter(d -> !gpus.get(d).failed()).boxed().toList();
  }

  /**
   * Notes a process that is about to start.
   *
   * @param localRank the local rank of an unmanaged command, which takes its GPU by that number
   * @return the UUIDs of the GPUs that it may see; empty if it is not restricted
   */
  Optional<List<String>> launched(WorkerId worker, OptionalInt localRank) {
    if (failed().isEmpty()) {
      localRank.ifPresent(device -> held.put(worker, device));
      return Optional.empty();
    }
    var sound = sound();
    restricted.put(worker, sound);
    localRank.stream().filter(n -> n < sound.size()).forEach(n -> held.put(worker, sound.get(n)));
    return Optional.of(sound.stream().map(device -> gpus.get(device).uuid()).toList());
  }

  void ended(WorkerId worker) {
    held.remove(worker);
    restricted.remove(worker);
  }

  /**
   * Gives each member a device, as long as there is one.
   *
   * @param members this node's workers in the group that begins
   */
  void assign(List<WorkerId> members) {
    held.keySet().retainAll(members);
    for (var member : members) {
      if (!held.containsKey(member)) {
        lowestFree(member).ifPresent(device -> held.put(member, device));
      }
    }
  }

  private Optional<Integer> lowestFree(WorkerId member) {
    if (failed().isEmpty()) {
      return IntStream.iterate(0, d -> d + 1)
          .boxed()
          .filter(d -> !held.containsValue(d))
          .findFirst();
    }
    return sound().stream()
        .filter(restricted.getOrDefault(member, sound())::contains)
        .filter(device -> held.values().stream().noneMatch(d -> d % gpus.size() == device))
        .findFirst();
  }

  /** The GPU of each worker that has a device; empty if there are no GPUs. */
  List<ToMaster.AssignedGpu> assigned() {
    return gpus.isEmpty() ? List.of() : held.keySet().stream().map(this::assigned).toList();
  }

  private ToMaster.AssignedGpu assigned(WorkerId worker) {
    var gpu = gpus.get(held.get(worker) % gpus.size());
    return new ToMaster.AssignedGpu(worker, gpu.index(), gpu.uuid());
  }

  boolean has(WorkerId worker) {
    return held.containsKey(worker);
  }

  /** The worker's device, among all GPUs of the job. */
  int position(WorkerId worker) {
    return held.get(worker);
  }

  /** Empty while no GPUs are known. */
  Optional<GpuStatus> gpu(int device) {
    return gpus.isEmpty() ? Optional.empty() : Optional.of(gpus.get(device % gpus.size()));
  }

  /** 0-based, among the GPUs that the member's process sees. */
  int of(WorkerId member) {
    int device = held.get(member);
    return restricted.containsKey(member) ? restricted.get(member).indexOf(device) : device;
  }

  /**
   * The failed GPU that makes this worker useless: its own, or for a spare a lost one that it could
   * see at its start. CUDA may or may not count that one, so the spare's numbers are unknown.
   */
  Optional<GpuStatus> culprit(WorkerId worker) {
    if (gpus.isEmpty()) {
      return Optional.empty();
    }
    if (has(worker)) {
      return Optional.of(gpus.get(held.get(worker) % gpus.size())).filter(GpuStatus::failed);
    }
    return IntStream.range(0, gpus.size())
        .filter(d -> !restricted.containsKey(worker) || restricted.get(worker).contains(d))
        .mapToObj(gpus::get)
        .filter(GpuStatus::lost)
        .findFirst();
  }
}
