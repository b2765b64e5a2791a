package dev.muster.collectives.compress;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Communicator;
import dev.muster.collectives.DType;
import dev.muster.collectives.Stream;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;

/**
 * The mean of a vector over all ranks, of which little more than a bit an element travels each way:
 * the compressed exchange of 1-bit Adam (Tang et al., 2021). Each rank sends signs, each part of
 * the vector has an owner that sends signs of the mean. What either leaves out it adds the next
 * time, so nothing is lost for good; see {@link Errors}.
 *
 * <p>All ranks end with the same bits. For a network that is slow beside the processors; other
 * ranks of the same host are sent the same few bits. One thread.
 */
public final class SignedMean {
  private static final int ALIGNMENT = 64;

  private final Communicator group;
  private final long elements;
  private final long blocks; // of each owner
  private final MemorySegment sent;
  private final MemorySegment taken;
  private final float[] strip = new float[SignBlocks.ELEMENTS];
  private final float[] left = new float[SignBlocks.ELEMENTS];

  /**
   * What was left out so far; zeros at first. It is part of the state of a training.
   *
   * @param own {@code float32[elements]}: of the vectors of this rank
   * @param owned {@code float32[to - from]}: of the means of the part that this rank owns
   */
  public record Errors(MemorySegment own, MemorySegment owned) {
    /** Zeros. */
    public static Errors none(long elements, Part part, Arena arena) {
      return new Errors(
          arena.allocate(elements * Float.BYTES, ALIGNMENT),
          arena.allocate(Math.max(1, part.count()) * Float.BYTES, ALIGNMENT));
    }
  }

  /**
   * Elements of which a rank owns the means.
   *
   * @param to exclusive
   */
  public record Part(long from, long to) {
    /** Whole blocks, equally many for each rank but for the last ones, which may have none. */
    public static Part of(long elements, int rank, int worldSize) {
      long each = blocks(elements, worldSize) * SignBlocks.ELEMENTS;
      return new Part(Math.min(elements, rank * each), Math.min(elements, (rank + 1) * each));
    }

    /** How many they are. */
    public long count() {
      return to - from;
    }
  }

  private static long blocks(long elements, int worldSize) {
    return Math.ceilDiv(SignBlocks.count(elements), worldSize);
  }

  /** For vectors of one length. */
  public SignedMean(Communicator group, long elements) {
    this.group = group;
    this.elements = elements;
    this.blocks = blocks(elements, group.worldSize());
    var arena = Arena.ofAuto();
    long bytes = blocks * group.worldSize() * SignBlocks.BYTES;
    this.sent = arena.allocate(bytes, ALIGNMENT);
    this.taken = arena.allocate(bytes, ALIGNMENT);
  }

  /** The part that this rank owns. */
  public Part part() {
    return Part.of(elements, group.rank(), group.worldSize());
  }

  /**
   * Every rank calls it.
   *
   * @param values {@code float32[elements]}: of this rank, then the mean
   * @param errors so far
   * @param next what is left out now; may be the same memory, or other memory as long as a step may
   *     be cut short
   */
  public void run(MemorySegment values, Errors errors, Errors next) {
    for (long block = 0; block < SignBlocks.count(elements); block++) {
      long from = block * SignBlocks.ELEMENTS;
      int count = count(from, elements);
      read(values, from, count);
      add(errors.own(), from, count);
      SignBlocks.write(strip, count, sent, block);
      write(next.own(), from, count);
    }
    group.allToAll(bytes(sent), bytes(taken), Stream.NONE).await();
    var mean = own(sent);
    means(errors.owned(), next.owned(), mean);
    group.allGather(bytes(mean), bytes(taken), Stream.NONE).await();
    for (long block = 0; block < SignBlocks.count(elements); block++) {
      long from = block * SignBlocks.ELEMENTS;
      int count = count(from, elements);
      Arrays.fill(strip, 0);
      SignBlocks.add(taken, block, strip, count);
      write(values, from, count);
    }
  }

  /** Averages the blocks that all ranks sent for this rank's part, and encodes the mean. */
  private void means(MemorySegment errors, MemorySegment next, MemorySegment mean) {
    long owned = part().count();
    for (long block = 0; block < SignBlocks.count(owned); block++) {
      long from = block * SignBlocks.ELEMENTS;
      int count = count(from, owned);
      Arrays.fill(strip, 0);
      for (int rank = 0; rank < group.worldSize(); rank++) {
        SignBlocks.add(taken, rank * blocks + block, strip, count);
      }
      divide(group.worldSize(), count);
      add(errors, from, count);
      SignBlocks.write(strip, count, mean, block);
      write(next, from, count);
    }
  }

  private void divide(float ranks, int count) {
    for (int i = 0; i < count; i++) {
      strip[i] /= ranks;
    }
  }

  private static int count(long from, long elements) {
    return (int) Math.min(SignBlocks.ELEMENTS, elements - from);
  }

  private MemorySegment own(MemorySegment all) {
    long bytes = blocks * SignBlocks.BYTES;
    return all.asSlice(group.rank() * bytes, bytes);
  }

  private static Buffer bytes(MemorySegment memory) {
    return new Buffer(memory, DType.UINT8);
  }

  private void read(MemorySegment from, long at, int count) {
    MemorySegment.copy(from, JAVA_FLOAT, at * Float.BYTES, strip, 0, count);
  }

  private void add(MemorySegment errors, long at, int count) {
    MemorySegment.copy(errors, JAVA_FLOAT, at * Float.BYTES, left, 0, count);
    for (int i = 0; i < count; i++) {
      strip[i] += left[i];
    }
  }

  private void write(MemorySegment to, long at, int count) {
    MemorySegment.copy(strip, 0, to, JAVA_FLOAT, at * Float.BYTES, count);
  }
}
