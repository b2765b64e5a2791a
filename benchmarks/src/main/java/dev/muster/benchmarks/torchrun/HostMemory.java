package dev.muster.benchmarks.torchrun;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * How far the host's available memory has fallen. That counts processes and shared memory once, and
 * unlike a walk through page tables it does not slow the ranks. It needs an otherwise idle host.
 */
final class HostMemory {
  private final long beforeBytes;
  private long leastBytes;

  HostMemory() throws IOException {
    beforeBytes = availableBytes();
    leastBytes = beforeBytes;
  }

  void sample() throws IOException {
    leastBytes = Math.min(leastBytes, availableBytes());
  }

  long peakBytes() {
    return beforeBytes - leastBytes;
  }

  private static long availableBytes() throws IOException {
    return Files.readAllLines(Path.of("/proc/meminfo")).stream()
        .filter(line -> line.startsWith("MemAvailable:"))
        .mapToLong(line -> Long.parseLong(line.replaceAll("\\D", "")) << 10)
        .sum();
  }
}
