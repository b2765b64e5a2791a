package dev.muster.cli;

import dev.muster.cli.process.Programs;
import dev.muster.cli.torchrun.VisibleGpus;
import java.util.List;

/** What this host trains on, in words. */
final class Devices {
  private Devices() {}

  static String text() {
    int cores = Runtime.getRuntime().availableProcessors();
    var cpu = "CPU, " + cores + (cores == 1 ? " core" : " cores");
    return NvidiaGpus.NAMES.isEmpty() ? cpu : String.join(", ", NvidiaGpus.NAMES);
  }

  /** Returns how many NVIDIA GPUs a process that is started from here can use. */
  static int nvidiaGpus() {
    return VisibleGpus.count(System.getenv("CUDA_VISIBLE_DEVICES"), NvidiaGpus.NAMES.size());
  }

  /** Asks the driver once, when it is first needed. */
  private static final class NvidiaGpus {
    static final List<String> NAMES =
        !Programs.onPath("nvidia-smi")
            ? List.of()
            : Programs.output(List.of("nvidia-smi", "--query-gpu=name", "--format=csv,noheader"))
                .map(text -> text.strip().lines().toList())
                .orElse(List.of());
  }
}
