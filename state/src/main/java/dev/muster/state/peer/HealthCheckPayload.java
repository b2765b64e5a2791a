package dev.muster.state.peer;

import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_INT_UNALIGNED;
import static java.nio.charset.StandardCharsets.US_ASCII;

import dev.muster.state.bulk.BulkConnection;
import dev.muster.state.bulk.Destination;
import dev.muster.state.bulk.Offer;
import dev.muster.state.bulk.Source;
import dev.muster.state.bulk.TransferException;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.Locale;
import java.util.stream.IntStream;

/**
 * Numbers that a node fetches from another node and adds to its own, to test the speed and the
 * correctness of the network between them. Each sum is known in advance.
 */
final class HealthCheckPayload {
  /** The payload takes 67 ms at 1 Gbit/s. */
  static final int BYTES = 8 << 20;

  private static final int SUM = 1 << 30;
  private static final int PERIOD = 1 << 12; // after which the numbers begin again
  private static final int PERIOD_BYTES = PERIOD * Integer.BYTES;
  private static final int[] THEIRS = IntStream.range(0, PERIOD).map(own -> SUM - own).toArray();
  private static final int TIMES = 4;
  private static final long ENOUGH_NS = 500_000_000; // a slow network is measured only once
  private static final byte[] REQUEST = "summands".getBytes(US_ASCII);

  private HealthCheckPayload() {}

  static boolean asked(byte[] request) {
    return Arrays.equals(request, REQUEST);
  }

  /** Returns this node's numbers. */
  static Offer offer() {
    return new Offer(REQUEST, new Numbers());
  }

  private static final class Numbers implements Source {
    private final Arena arena = Arena.ofShared();
    private MemorySegment numbers = MemorySegment.NULL;

    @Override
    public long sizeBytes() {
      return BYTES;
    }

    @Override
    public MemorySegment block(long offset, int bytes) {
      if (numbers.byteSize() < bytes + PERIOD_BYTES) {
        numbers = arena.allocate(bytes + 2L * PERIOD_BYTES, Long.BYTES);
        for (long at = 0; at + PERIOD_BYTES <= numbers.byteSize(); at += PERIOD_BYTES) {
          MemorySegment.copy(THEIRS, 0, numbers, JAVA_INT, at, PERIOD);
        }
      }
      return numbers.asSlice(offset % PERIOD_BYTES, bytes);
    }

    @Override
    public void close() {
      arena.close();
    }
  }

  /** Fetches and adds the peer's numbers a few times, and returns the shortest time in ns. */
  static long addUp(BulkConnection connection) throws TransferException {
    final long beganNs = System.nanoTime();
    long bestNs = Long.MAX_VALUE;
    for (int time = 0; time < TIMES && System.nanoTime() - beganNs < ENOUGH_NS; time++) {
      long startNs = System.nanoTime();
      connection.fetch(REQUEST, (_, _) -> Destination.blocks(HealthCheckPayload::add));
      bestNs = Math.min(bestNs, System.nanoTime() - startNs);
    }
    return Math.max(1, bestNs);
  }

  /** Returns how long the numbers take to arrive, in ns. */
  static long fetchNs(BulkConnection connection) throws TransferException {
    long startNs = System.nanoTime();
    connection.fetch(REQUEST, (_, _) -> Destination.blocks((_, _) -> {}));
    return Math.max(1, System.nanoTime() - startNs);
  }

  /** Returns the speed of a fetch that has taken this long, as text. */
  static String rate(long ns) {
    return String.format(Locale.ROOT, "%.0f MB/s", BYTES * 1e3 / ns);
  }

  /** Uses an array, because array code is fast even before the JVM compiles it. */
  private static void add(long offset, MemorySegment block) throws IOException {
    int first = (int) (offset / Integer.BYTES);
    int[] numbers = block.toArray(JAVA_INT_UNALIGNED);
    for (int at = 0; at < numbers.length; at++) {
      numbers[at] += (first + at) % PERIOD;
      if (numbers[at] != SUM) {
        throw new IOException(
            "wrong sum: at=%d expected=%d actual=%d".formatted(first + at, SUM, numbers[at]));
      }
    }
  }
}
