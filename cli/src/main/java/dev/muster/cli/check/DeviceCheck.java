package dev.muster.cli.check;

import dev.muster.cli.check.JobPython.Gpu;
import dev.muster.cli.console.Figures;
import dev.muster.state.snapshot.HostMemory;
import dev.muster.worker.agent.GpuStatus;
import dev.muster.worker.host.GpuHealth;
import java.util.ArrayList;
import java.util.List;

/** Judges a node's GPUs, and the host memory that their state needs. Pure. */
final class DeviceCheck {
  private static final String GPUS = "gpus";

  private DeviceCheck() {}

  /**
   * Compares the host's GPUs with those that PyTorch can use and with the job's ranks.
   *
   * @param visible the number of GPUs that the device files or the driver show
   * @param ranks number of ranks on this node; 0 without a job
   */
  static Finding count(int visible, List<Gpu> usable, int ranks) {
    if (usable.isEmpty() && visible == 0) {
      return Finding.ok(GPUS, "none visible; training runs on the CPU");
    }
    if (usable.isEmpty()) {
      return Finding.warn(
          GPUS,
          "%d visible, but PyTorch can use none; install a build of it that fits the GPUs' driver"
              .formatted(visible));
    }
    var kinds = usable.stream().map(gpu -> gpu.name() + ", " + Figures.bytes(gpu.bytes()));
    var text = usable.size() + " x " + String.join(" or ", kinds.distinct().toList());
    return ranks > usable.size()
        ? Finding.fail(
            GPUS,
            "%s for %d ranks; use --nproc-per-node gpu, or request more GPUs"
                .formatted(text, ranks))
        : Finding.ok(GPUS, text);
  }

  /** Returns each faulty GPU, and whether Muster would see an Xid. */
  static List<Finding> health(GpuHealth.Report report, int ranks) {
    var findings = new ArrayList<Finding>();
    var faulty = report.gpus().stream().filter(GpuStatus::failed).toList();
    var verdict =
        report.gpus().size() - faulty.size() < ranks ? Finding.Verdict.FAIL : Finding.Verdict.WARN;
    for (var gpu : faulty) {
      findings.add(
          new Finding(
              "gpu " + gpu.index(),
              verdict,
              gpu.fault() + "; it gets no rank: have it reset, or exclude this node"));
    }
    findings.add(
        report
            .xidProblem()
            .map(problem -> Finding.warn("xid", problem))
            .orElse(
                Finding.ok(
                    "xid", "detected through " + String.join(" and ", report.xidSources()))));
    return findings;
  }

  /**
   * Reports how large a state fits in host memory. The state's size is unknown before the script
   * runs, so the warning assumes half of one GPU, as with replicas that leave room for activations.
   * A state that is sharded across nodes is taken to fill half of each GPU.
   *
   * @param holders nodes that keep each shard; 1 on a single node or without copies
   */
  static Finding snapshots(long sharedBytes, long memoryBytes, List<Gpu> gpus, int holders) {
    long usableBytes = Math.max(0, memoryBytes - HostMemory.RESERVE_BYTES);
    long state = Math.min(sharedBytes, usableBytes) / 2;
    var text = "host memory holds two copies of up to " + Figures.bytes(state) + " of state";
    boolean fits = gpus.stream().allMatch(gpu -> state >= gpu.bytes() / 2);
    if (holders > 1) {
      text +=
          ", or the %d copies of up to %s per node that a state sharded across nodes needs"
              .formatted(2 * holders, Figures.bytes(state / holders));
      fits &= state / holders >= gpus.stream().mapToLong(Gpu::bytes).sum() / 2;
    }
    return fits
        ? Finding.ok("snapshots", text)
        : Finding.warn(
            "snapshots",
            text
                + ", and more goes to disk; "
                + (sharedBytes < usableBytes
                    ? "enlarge /dev/shm (--shm-size)"
                    : "request more memory"));
  }
}
