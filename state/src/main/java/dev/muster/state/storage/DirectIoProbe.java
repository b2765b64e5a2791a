package dev.muster.state.storage;

import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/** Writes and reads a file like a checkpoint's shard, without the page cache. */
public final class DirectIoProbe {
  private static final int BUFFERS = 64;
  private static final long LIMIT_NS = 10_000_000_000L;

  /** Bytes per second of one thread. */
  public record Rates(double write, double read) {}

  private DirectIoProbe() {}

  /**
   * Returns the rates in a folder; empty if its checkpoints would go through the page cache.
   *
   * @throws IOException if no file can be made there, or the bytes come back changed
   */
  public static Optional<Rates> in(Path folder) throws IOException {
    var file = Files.createTempFile(folder, "direct-", ".probe");
    var mount = new Mount(folder);
    try (var arena = Arena.ofConfined();
        var out = new DirectChannel(file, WRITE, mount);
        var in = new DirectChannel(file, READ, mount)) {
      long size = DirectChannel.BUFFER_BYTES;
      var sent = arena.allocate(size, size);
      long beganNs = System.nanoTime();
      int count = 0;
      for (; count < BUFFERS && System.nanoTime() - beganNs < LIMIT_NS; count++) {
        if (!out.isUsable() || !out.write(sent.fill((byte) (count + 1)), count * size)) {
          return Optional.empty();
        }
      }
      long writtenNs = System.nanoTime();
      var received = arena.allocate(size, size);
      for (int at = 0; at < count; at++) {
        if (in.read(received, at * size) < size) {
          return Optional.empty();
        }
        if (received.mismatch(sent.fill((byte) (at + 1))) >= 0) {
          throw new IOException("the bytes that were written come back changed");
        }
      }
      double bytes = 1e9 * count * size;
      return Optional.of(
          new Rates(bytes / (writtenNs - beganNs), bytes / (System.nanoTime() - writtenNs)));
    } finally {
      Files.deleteIfExists(file);
    }
  }
}
