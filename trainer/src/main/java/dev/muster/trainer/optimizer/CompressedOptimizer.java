package dev.muster.trainer.optimizer;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Communicator;
import dev.muster.collectives.DType;
import dev.muster.collectives.compress.SignedMean;
import dev.muster.worker.NamedTensor;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;

/**
 * AdamW for slow networks (Tang et al., "1-bit Adam", 2021): after some steps the second moment
 * stays as it is, and ranks exchange little more than a bit of each element of the first.
 *
 * <p>What they exchange is divided by the root of the second moment already: then elements are of
 * much the same size, as their signs need to be. An element that hardly had a gradient before would
 * take far too large steps once it has one, so its divisor is a tenth of its tensor's at least.
 *
 * <p>What is left out is part of the state. Each rank has some rows of it, in all as many as there
 * may be ranks, so that a group of another size takes over all of them. The first moment is kept to
 * the norm that gradients are clipped to, as the norm of their mean is not known.
 */
public final class CompressedOptimizer implements Optimizer {
  private static final int ALIGNMENT = 64;
  private static final int STRIP = 2048; // elements: they stay in the cache between loops
  private static final double LEAST_DIVISOR = 0.1;

  private final AdamW.Config config;
  private final Config compression;
  private final ModelState state;
  private final ReplicatedOptimizer exact;
  private final long elements;
  private final MemorySegment moment; // first one of the next step, divided
  private final List<float[]> divisors = new ArrayList<>(); // by slot; empty: not worked out yet
  private final float[] strip = new float[STRIP];
  private final float[] other = new float[STRIP];
  private boolean oneRow; // whether all rows but the first are zero
  private float clipped; // factor of the mean of this step
  private final Arena arena = Arena.ofShared();
  private Arena placed; // of what depends on the place; null: not laid out yet
  private int rank;
  private int worldSize = 1;
  private MemorySegment rows; // what this rank left out, as shares of the mean
  private SignedMean.Errors errors;
  private SignedMean.Errors next;
  private Communicator communicator;
  private SignedMean mean;
  private List<MemorySegment> gradients;

  /**
   * When and for how many.
   *
   * @param after steps in full precision
   * @param ranks that a group may have at most
   */
  public record Config(long after, int ranks) {}

  /** Around AdamW. */
  public CompressedOptimizer(AdamW.Config config, Config compression, ModelState state) {
    this.config = config;
    this.compression = compression;
    this.state = state;
    this.exact = new ReplicatedOptimizer(new AdamW(config), state);
    this.elements = state.layout().parameters();
    this.moment = arena.allocate(elements * Float.BYTES, ALIGNMENT);
  }

  @Override
  public void place(int newRank, int newWorldSize) {
    if (newWorldSize > compression.ranks) {
      throw new IllegalStateException(
          "compressed gradients are set for %d ranks at most, the group has %d; set compress-ranks"
              .formatted(compression.ranks, newWorldSize));
    }
    if (placed == null || newRank != rank || newWorldSize != worldSize) {
      closePlaced();
      rank = newRank;
      worldSize = newWorldSize;
      placed = Arena.ofShared();
      var part = SignedMean.Part.of(elements, rank, worldSize);
      rows = placed.allocate((lastRow() - firstRow()) * elements * Float.BYTES, ALIGNMENT);
      errors = SignedMean.Errors.none(elements, part, placed);
      next = SignedMean.Errors.none(elements, part, placed);
    }
  }

  private long firstRow() {
    return (long) rank * compression.ranks / worldSize;
  }

  private long lastRow() {
    return (rank + 1L) * compression.ranks / worldSize;
  }

  @Override
  public List<NamedTensor> moments() {
    if (placed == null) {
      place(rank, worldSize);
    }
    var tensors = new ArrayList<>(exact.moments());
    tensors.add(
        new NamedTensor(
            "compress.ranks",
            DType.FLOAT32,
            new long[] {compression.ranks, elements},
            new long[][] {{firstRow(), lastRow()}, {0, elements}},
            rows));
    var part = SignedMean.Part.of(elements, rank, worldSize);
    if (part.count() > 0) {
      tensors.add(
          new NamedTensor(
              "compress.means",
              DType.FLOAT32,
              new long[] {elements},
              new long[][] {{part.from(), part.to()}},
              errors.owned()));
    }
    return tensors;
  }

  @Override
  public void joined(Communicator newCommunicator) {
    place(newCommunicator.rank(), newCommunicator.worldSize());
    communicator = newCommunicator;
    mean = new SignedMean(communicator, elements);
    exact.joined(communicator);
    divisors.clear(); // the state may be another one
    oneRow = false;
  }

  @Override
  public List<MemorySegment> cleared() {
    gradients = exact.cleared();
    return gradients;
  }

  /** The gradients have to wait until the number of the step is known. */
  @Override
  public float reduce(float lossPart) {
    try (var scratch = Arena.ofConfined()) {
      var loss = scratch.allocate(Float.BYTES, ALIGNMENT);
      loss.set(JAVA_FLOAT, 0, lossPart);
      communicator.allReduce(Buffer.float32(loss));
      return loss.get(JAVA_FLOAT, 0);
    }
  }

  @Override
  public void prepare(long step) {
    if (step <= compression.after) {
      exact.reduce(0);
      return;
    }
    if (divisors.isEmpty()) {
      divide();
    }
    own();
    leftOut();
    mean.run(moment, errors, next);
    clipped = clip();
  }

  /** The same in each step, and on each rank, as the second moment is. */
  private void divide() {
    var factors = StepCoefficients.of(1, 0, config, compression.after);
    for (var second : exact.held().second()) {
      float[] divisor = second.toArray(JAVA_FLOAT);
      double sum = 0;
      for (float square : divisor) {
        sum += square;
      }
      double least = Math.sqrt(sum / divisor.length * factors.correction2()) * LEAST_DIVISOR;
      for (int i = 0; i < divisor.length; i++) {
        double root = Math.sqrt(divisor[i] * factors.correction2());
        divisor[i] = (float) Math.max(root, least) + factors.epsilon();
      }
      divisors.add(divisor);
    }
  }

  /** The first moment as it would be if all ranks had the gradients of this one. */
  private void own() {
    final float beta = (float) config.beta1();
    final float fresh = (1 - beta) * worldSize; // gradients are parts of a sum
    long at = 0;
    for (int slot = 0; slot < gradients.size(); slot++) {
      float[] divisor = divisors.get(slot);
      for (int from = 0; from < divisor.length; from += STRIP) {
        int count = Math.min(STRIP, divisor.length - from);
        read(exact.held().first().get(slot), from, strip, count);
        read(gradients.get(slot), from, other, count);
        mix(beta, fresh, count);
        System.arraycopy(divisor, from, other, 0, count);
        over(count);
        write(strip, moment, at + from, count);
      }
      at += divisor.length;
    }
  }

  /**
   * Sets this rank's compression error from the sum of its rows. It has several rows in a group
   * smaller than the largest allowed.
   */
  private void leftOut() {
    long used = oneRow ? 1 : lastRow() - firstRow();
    for (long from = 0; from < elements; from += STRIP) {
      int count = (int) Math.min(STRIP, elements - from);
      read(rows, from, strip, count);
      for (long row = 1; row < used; row++) {
        read(rows, row * elements + from, other, count);
        mix(1, 1, count);
      }
      scale(worldSize, count);
      write(strip, errors.own(), from, count);
    }
  }

  /** The factor that keeps the first moment to its norm. */
  private float clip() {
    double squares = 0;
    long at = 0;
    for (float[] divisor : divisors) {
      for (int from = 0; from < divisor.length; from += STRIP) {
        int count = Math.min(STRIP, divisor.length - from);
        read(moment, at + from, strip, count);
        System.arraycopy(divisor, from, other, 0, count);
        times(count);
        squares += squares(count);
      }
      at += divisor.length;
    }
    double norm = Math.sqrt(squares);
    return norm > config.clip() ? (float) (config.clip() / norm) : 1;
  }

  @Override
  public void apply(long step) {
    if (step <= compression.after) {
      exact.apply(step);
      return;
    }
    var factors = StepCoefficients.of(1, config.rate().at(step), config, step);
    long at = 0;
    for (int slot = 0; slot < divisors.size(); slot++) {
      update(slot, at, factors, step);
      at += divisors.get(slot).length;
    }
    if (!oneRow) {
      rows.fill((byte) 0);
      oneRow = true;
    }
    for (long from = 0; from < elements; from += STRIP) {
      int count = (int) Math.min(STRIP, elements - from);
      read(next.own(), from, strip, count);
      scale(1f / worldSize, count);
      write(strip, rows, from, count);
    }
    errors.owned().copyFrom(next.owned());
  }

  /** One tensor and its first moment. */
  private void update(int slot, long at, StepCoefficients factors, long step) {
    final float[] divisor = divisors.get(slot);
    final var its = state.layout().slots().get(slot);
    double rate = its.decayed() ? config.rate().at(step) * config.weightDecay() : 0;
    final float decay = (float) config.rule().decay(rate);
    var parameters = state.bySlot().get(slot);
    for (int from = 0; from < divisor.length; from += STRIP) {
      int count = Math.min(STRIP, divisor.length - from);
      read(parameters, from, strip, count);
      read(moment, at + from, other, count);
      descend(decay, factors.rate() * factors.correction1() * clipped, count);
      write(strip, parameters, from, count);
      System.arraycopy(divisor, from, strip, 0, count);
      times(count);
      scale(clipped, count);
      write(strip, exact.held().first().get(slot), from, count);
    }
  }

  // Each loop is a method of its own, with one index for both arrays: such ones become vector code.

  private void mix(float kept, float added, int count) {
    for (int i = 0; i < count; i++) {
      strip[i] = kept * strip[i] + added * other[i];
    }
  }

  private void descend(float decay, float rate, int count) {
    for (int i = 0; i < count; i++) {
      strip[i] -= decay * strip[i] + rate * other[i];
    }
  }

  private void scale(float factor, int count) {
    for (int i = 0; i < count; i++) {
      strip[i] *= factor;
    }
  }

  private void times(int count) {
    for (int i = 0; i < count; i++) {
      strip[i] *= other[i];
    }
  }

  private void over(int count) {
    for (int i = 0; i < count; i++) {
      strip[i] /= other[i];
    }
  }

  private double squares(int count) {
    double sum = 0;
    for (int i = 0; i < count; i++) {
      sum += (double) strip[i] * strip[i];
    }
    return sum;
  }

  private static void read(MemorySegment from, long at, float[] to, int count) {
    MemorySegment.copy(from, JAVA_FLOAT, at * Float.BYTES, to, 0, count);
  }

  private static void write(float[] from, MemorySegment to, long at, int count) {
    MemorySegment.copy(from, 0, to, JAVA_FLOAT, at * Float.BYTES, count);
  }

  private void closePlaced() {
    if (placed != null) {
      placed.close();
      placed = null;
    }
  }

  @Override
  public void close() {
    exact.close();
    closePlaced();
    arena.close();
  }
}
