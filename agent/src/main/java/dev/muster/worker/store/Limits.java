package dev.muster.worker.store;

import com.sun.management.UnixOperatingSystemMXBean;
import java.lang.management.ManagementFactory;

/**
 * What clients may ask of one store. Those for single keys and values are PyTorch's own; all bytes
 * together are bounded because the store lives in the agent's heap.
 *
 * @param valueBytes the maximum size of one value, also after an append
 * @param keys in the store, and in one query
 * @param bytes kept, being received and being sent, overheads included
 * @param connections at once, each a file descriptor and about 1 KiB; a rank has two or three for
 *     every group it is in. Too few: groups with many sub-groups fail, too many: a script that
 *     leaks them takes the descriptors that the agent itself needs
 */
public record Limits(int keyBytes, int valueBytes, int keys, long bytes, int connections) {
  private static final int KEY_BYTES = 8 << 10;
  private static final int VALUE_BYTES = 8 << 20;
  private static final int KEYS = 128 << 10;
  private static final long BYTES = 64L << 20;
  private static final int CONNECTIONS_PER_RANK = 16;

  /** For a group of so many ranks, in this process: half of the descriptors that it may have. */
  public static Limits of(int worldSize) {
    long half =
        ManagementFactory.getOperatingSystemMXBean() instanceof UnixOperatingSystemMXBean system
            ? system.getMaxFileDescriptorCount() / 2
            : 0;
    int connections = (int) Math.clamp(half, CONNECTIONS_PER_RANK * worldSize, Integer.MAX_VALUE);
    return new Limits(KEY_BYTES, VALUE_BYTES, KEYS, BYTES, connections);
  }
}
