package dev.muster.trainer.gpt;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Communicator;
import dev.muster.collectives.Groups;
import dev.muster.collectives.shared.SharedMemoryGroups;
import dev.muster.protocol.Median;
import dev.muster.trainer.Gradients;
import dev.muster.trainer.optimizer.ModelState;
import dev.muster.trainer.text.Windows;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.ToDoubleFunction;
import java.util.stream.Collectors;
import java.util.stream.LongStream;
import org.bytedeco.javacpp.PointerScope;
import org.bytedeco.pytorch.global.torch;

/**
 * Measures what the shipped trainers reach on a core of this machine while other ranks do the same,
 * with their libraries and in processes like theirs; prints it as one line of JSON. The keys are
 * those of the Python package's {@code muster.measure.machine}.
 */
public final class MachineBenchmarkRank {
  private static final ThreadMXBean THREAD = ManagementFactory.getThreadMXBean();
  private static final long MOMENT_NS = TimeUnit.MILLISECONDS.toNanos(150);

  /** What disturbs a core may last for seconds. */
  private static final int ROUNDS = 7;

  private static final int FEWEST = 3;
  private static final int PRODUCT = 768; // rows and columns
  private static final long MIB = 1 << 20;
  private static final long COPIED = 64 * MIB;
  private static final long SUMMED = MIB; // as much as goes at once

  /** Enough for the JVM to compile what sums. */
  private static final int SUMS = 500;

  /** A layer whose time is less than half matrix products, as those of small models. */
  private static final GptConfig NARROW = new GptConfig(1, 4, 64, 64, "cpu");

  private static final int WINDOWS = 32;

  /** A model that has nearly nothing to compute. */
  private static final GptConfig TINY = new GptConfig(1, 2, 16, 2, "cpu");

  /** As two ranks have it that share the batch of the shipped GPT. */
  private static final GptConfig WHOLE = new GptConfig(4, 4, 128, 64, "cpu");

  private static final int HALF = 16;
  private static final int STEPS = 10;

  private final Communicator communicator;
  private final MemorySegment small;
  private final MemorySegment large;

  private MachineBenchmarkRank(Communicator communicator) {
    this.communicator = communicator;
    this.small = communicator.allocate(Float.BYTES);
    this.large = communicator.allocate(SUMMED);
  }

  /** A folder in shared memory, the number of ranks, and which one this is. */
  public static void main(String[] args) throws IOException {
    int ranks = Integer.parseInt(args[1]);
    var spec = new Groups.Spec(Path.of(args[0]), "rates", 1, ranks, 0, 2 * SUMMED);
    try (var communicator = new SharedMemoryGroups().join(spec, Integer.parseInt(args[2]))) {
      NativeLibraries.unpack();
      var rank = new MachineBenchmarkRank(communicator);
      var rounds = new ArrayList<Map<String, Double>>();
      for (int round = 0; round < ROUNDS; round++) {
        rounds.add(rank.measure());
      }
      System.out.println(json(rounds));
    }
  }

  private Map<String, Double> measure() {
    var found = new LinkedHashMap<String, Double>();
    found.put("operations", products());
    found.put("memoryRate", 2 * COPIED / copying());
    found.put("start", layer(TINY, 1));
    found.put("layerSeconds", layer(NARROW, WINDOWS));
    if (communicator.worldSize() > 1) {
      int ranks = communicator.worldSize();
      found.put("exchange", together(small));
      found.put("nodeRate", 2.0 * (ranks - 1) / ranks * SUMMED / together(large));
      found.put("waiting", step(WHOLE, HALF, this::untilAllAreDone) / step(WHOLE, HALF));
    }
    return found;
  }

  private double products() {
    try (var scope = new PointerScope()) {
      var a = torch.rand(PRODUCT, PRODUCT);
      var out = torch.empty(PRODUCT, PRODUCT);
      return 2 * Math.pow(PRODUCT, 3) / seconds(() -> torch.mm_out(out, a, a));
    }
  }

  private double copying() {
    try (var arena = Arena.ofConfined()) {
      var from = arena.allocate(COPIED, 64);
      var to = arena.allocate(COPIED, 64);
      return seconds(() -> to.copyFrom(from));
    }
  }

  /** Forward and backward: what two more of them add to a model. */
  private double layer(GptConfig one, int windows) {
    var three =
        new GptConfig(one.layers() + 2, one.heads(), one.width(), one.context(), one.device());
    return Math.max(0, (step(three, windows) - step(one, windows)) / 2);
  }

  private double step(GptConfig config, int batch) {
    return step(config, batch, this::seconds);
  }

  private double step(GptConfig config, int batch, ToDoubleFunction<Runnable> clock) {
    try (var arena = Arena.ofShared()) {
      var state = ModelState.initial(config.layout(), 1, arena);
      var flat = arena.allocate((long) state.layout().floats() * Float.BYTES, 64);
      var gradients =
          Gradients.of(
              state.layout().slots().stream().map(slot -> ModelState.slice(flat, slot)).toList());
      var windows = new Windows(new byte[config.context() * batch + 1], config.context());
      long[] samples = LongStream.range(0, batch).toArray();
      try (var model = new GptModel(config, state)) {
        return clock.applyAsDouble(() -> model.gradients(gradients, windows, samples, 1));
      }
    }
  }

  /** All ranks make the same number of sums. */
  private double together(MemorySegment memory) {
    var times = new ArrayList<Double>();
    for (int sum = 0; sum < SUMS; sum++) {
      long begin = System.nanoTime();
      communicator.allReduce(Buffer.float32(memory));
      times.add((System.nanoTime() - begin) / 1e9);
    }
    return typical(times);
  }

  /**
   * Processor time of one call, of as many as fit into a moment: what other programs take of the
   * core does not count.
   */
  private double seconds(Runnable work) {
    communicator.barrier().await(); // all ranks begin together
    work.run();
    work.run();
    var times = new ArrayList<Double>();
    for (long end = System.nanoTime() + MOMENT_NS;
        times.size() < FEWEST || System.nanoTime() < end; ) {
      long begin = THREAD.getCurrentThreadCpuTime();
      work.run();
      times.add((THREAD.getCurrentThreadCpuTime() - begin) / 1e9);
    }
    return typical(times);
  }

  /** Other programs make some of them longer, none shorter. */
  private static double typical(ArrayList<Double> times) {
    times.sort(null);
    return times.get(times.size() / 4);
  }

  /** Returns the median seconds until the slowest rank is done: one disturbed core delays all. */
  private double untilAllAreDone(Runnable work) {
    work.run();
    communicator.barrier().await();
    var times = new ArrayList<Double>();
    for (int step = 0; step < STEPS; step++) {
      long begin = System.nanoTime();
      work.run();
      communicator.allReduce(Buffer.float32(small));
      times.add((System.nanoTime() - begin) / 1e9);
    }
    return Median.upper(times);
  }

  private static String json(List<Map<String, Double>> rounds) {
    var found = new LinkedHashMap<String, Object>();
    for (var figure : rounds.getFirst().keySet()) {
      found.put(figure, Median.upper(rounds.stream().map(round -> round.get(figure)).toList()));
    }
    found.put("layerHidden", NARROW.width());
    found.put("layerHeads", NARROW.heads());
    found.put("layerSequence", NARROW.context());
    found.put("layerBatch", WINDOWS);
    return found.entrySet().stream()
        .map(entry -> "\"%s\": %s".formatted(entry.getKey(), entry.getValue()))
        .collect(Collectors.joining(", ", "{", "}"));
  }
}
