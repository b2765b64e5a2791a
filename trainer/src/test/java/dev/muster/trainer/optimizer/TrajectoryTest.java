package dev.muster.trainer.optimizer;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.collectives.Communicator;
import dev.muster.collectives.Groups;
import dev.muster.collectives.local.LocalGroups;
import dev.muster.trainer.ShardIndex;
import dev.muster.trainer.optimizer.ModelShardLayout.Slice;
import dev.muster.trainer.optimizer.ModelShardLayout.Unit;
import dev.muster.worker.NamedTensor;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * A hundred steps of each optimizer beside its {@link Formula}, whole and shared by ranks, which
 * save what they have in the middle; another number of ranks goes on from there.
 */
@Tag("slow")
@Tag("gate")
class TrajectoryTest {
  private static final int STEPS = 100;
  private static final int SAVED = 37;
  private static final int SEED = 3;
  private static final double RATE = 0.01;
  private static final Layout LAYOUT =
      Layout.builder()
          .vector("bias", Layout.Initial.ONE, 5)
          .matrix("blocks.0", 1, 4, 5)
          .matrix("blocks.1", 1, 3, 5)
          .build();

  private enum Kind {
    ADAMW(UpdateRule.ADAMW, 1e-8, Penalties.NONE, null),
    AGD(UpdateRule.AGD, 1e-14, Penalties.NONE, null),
    AGD_AS_SGD(UpdateRule.AGD, 0.05, Penalties.NONE, null), // where gradients change less
    ADAML(UpdateRule.ADAML, 1e-8, Penalties.NONE, null),
    ADAML_ELEMENTS(UpdateRule.ADAML, 1e-3, new Penalties(0.02, 0), null),
    ADAML_ROWS(UpdateRule.ADAML, 1e-3, new Penalties(0.01, 0.2), null),
    WSAM(UpdateRule.ADAMW, 1e-8, Penalties.NONE, new SharpnessAware.Config(0.1, 0.8));

    private final AdamW.Config config;

    Kind(UpdateRule rule, double epsilon, Penalties penalties, SharpnessAware.Config sharpness) {
      var constant = new LearningRate(RATE / 0.1, 0, 1);
      config = new AdamW.Config(rule, constant, 0.9, 0.99, epsilon, 0.1, 4, penalties, sharpness);
    }

    double[][] expected() {
      try (var arena = Arena.ofConfined()) {
        var values = exact(ModelState.initial(LAYOUT, SEED, arena).bySlot());
        new Formula(config, RATE, LAYOUT.slots()).train(values, STEPS);
        return values;
      }
    }
  }

  /** One rank's optimizer. */
  private interface Rank extends AutoCloseable {
    List<NamedTensor> tensors();

    void join(Communicator communicator);

    void step(int number);

    @Override
    void close();
  }

  /** Makes that of a rank. */
  private interface Way {
    Rank rank(AdamW.Config config, ShardIndex share);
  }

  private static double[][] exact(List<MemorySegment> slots) {
    return slots.stream()
        .map(slot -> {
          float[] values = slot.toArray(JAVA_FLOAT);
          return IntStream.range(0, values.length).mapToDouble(i -> values[i]).toArray();
        })
        .toArray(double[][]::new);
  }

  /** The gradient of a rank's samples: the later ranks have more of them. */
  private static void fill(
      int slot, MemorySegment gradient, MemorySegment values, int step, ShardIndex share) {
    double part = 2.0 * (share.own() + 1) / (share.of() * (share.of() + 1));
    for (int i = 0; i < LAYOUT.slots().get(slot).count(); i++) {
      double value = values.getAtIndex(JAVA_FLOAT, i);
      gradient.setAtIndex(JAVA_FLOAT, i, (float) (part * Formula.gradient(value, slot, i, step)));
    }
  }

  /** All parameters on each rank. */
  private static final class Whole implements Rank {
    private final Arena arena = Arena.ofShared();
    private final ModelState state = ModelState.initial(LAYOUT, SEED, arena);
    private final Optimizer optimizer;
    private final ShardIndex share;

    Whole(AdamW.Config config, ShardIndex share, boolean sharded) {
      this.share = share;
      var adamW = new AdamW(config);
      optimizer =
          adamW.looksAround()
              ? new SharpnessAware(config, state)
              : sharded
                  ? new ShardedOptimizer(adamW, state)
                  : new ReplicatedOptimizer(adamW, state);
      optimizer.place(share.own(), share.of());
    }

    @Override
    public List<NamedTensor> tensors() {
      var tensors = new ArrayList<>(state.tensors());
      tensors.addAll(optimizer.moments());
      return tensors;
    }

    @Override
    public void join(Communicator communicator) {
      optimizer.joined(communicator);
    }

    private void pass(List<MemorySegment> gradients, ModelState at, int step) {
      for (int slot = 0; slot < gradients.size(); slot++) {
        fill(slot, gradients.get(slot), at.bySlot().get(slot), step, share);
      }
      optimizer.reduce(0);
    }

    @Override
    public void step(int number) {
      pass(optimizer.cleared(), state, number);
      if (optimizer instanceof SharpnessAware sharp) {
        pass(sharp.away(), sharp.elsewhere(), number);
      }
      optimizer.prepare(number);
      optimizer.apply(number);
    }

    @Override
    public void close() {
      optimizer.close();
      arena.close();
    }
  }

  /** As a model in parts has them. */
  private static final class InParts implements Rank {
    private final ZeroOptimizer optimizer;
    private final ShardIndex share;

    InParts(AdamW.Config config, ShardIndex share, int zero) {
      this.share = share;
      var copies = zero == 0 ? ReplicaIndex.ONE : new ReplicaIndex(share, share);
      var layout = ModelShardLayout.of(LAYOUT.slots().stream().map(InParts::slice).toList());
      optimizer = new ZeroOptimizer(new AdamW(config), zero, layout, copies, SEED);
    }

    private static Slice slice(Layout.Slot slot) {
      var box = Arrays.stream(slot.shape()).mapToObj(n -> new long[] {0, n}).toArray(long[][]::new);
      return new Slice(slot, slot.shape(), box, true, true, new Unit(block(slot), false));
    }

    private static int block(Layout.Slot slot) {
      return slot.decayed() ? slot.name().charAt(7) - '0' : Unit.ENDS;
    }

    @Override
    public List<NamedTensor> tensors() {
      return optimizer.tensors();
    }

    @Override
    public void join(Communicator communicator) {
      optimizer.joined(communicator, communicator, communicator);
    }

    private void pass(int step) {
      for (int slot = 0; slot < LAYOUT.slots().size(); slot++) {
        int block = block(LAYOUT.slots().get(slot));
        if (block != Unit.ENDS) {
          optimizer.take(block);
        }
        var values = optimizer.values().get(slot);
        fill(slot, optimizer.gradients().get(slot), values, step, share);
        if (block != Unit.ENDS) {
          optimizer.complete(block);
        }
      }
      optimizer.reduce();
    }

    @Override
    public void step(int number) {
      optimizer.begin();
      pass(number);
      if (optimizer.looksAround()) {
        optimizer.away();
        pass(number);
      }
      optimizer.apply(number);
    }

    @Override
    public void close() {
      optimizer.close();
    }
  }

  /** The part of a whole tensor that a rank has: some of its rows. */
  private static MemorySegment rows(Map<String, float[]> saved, NamedTensor tensor) {
    int count = Math.toIntExact(Arrays.stream(tensor.globalShape()).reduce(1, (a, b) -> a * b));
    var whole = saved.computeIfAbsent(tensor.name(), _ -> new float[count]);
    long row = count / tensor.globalShape()[0];
    return MemorySegment.ofArray(whole)
        .asSlice(tensor.box()[0][0] * row * Float.BYTES, tensor.memory().byteSize());
  }

  /** From what is saved, if anything is; saves it in the end. */
  private static void train(
      Way way, AdamW.Config config, int ranks, int from, int to, Map<String, float[]> saved)
      throws Exception {
    var groups = new LocalGroups();
    var spec = new Groups.Spec(Path.of("memory"), "dp", 1, ranks, 0, 1 << 16);
    boolean fresh = saved.isEmpty();
    try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
      var all = new ArrayList<Callable<Void>>();
      for (int own = 0; own < ranks; own++) {
        var share = new ShardIndex(own, ranks);
        all.add(() -> {
          try (var communicator = groups.join(spec, share.own());
              var rank = way.rank(config, share)) {
            if (!fresh) {
              rank.tensors().forEach(tensor -> tensor.memory().copyFrom(rows(saved, tensor)));
            }
            rank.join(communicator);
            for (int step = from; step <= to; step++) {
              rank.step(step);
            }
            synchronized (saved) {
              rank.tensors().forEach(tensor -> rows(saved, tensor).copyFrom(tensor.memory()));
            }
            return null;
          }
        });
      }
      for (var done : threads.invokeAll(all)) {
        done.get();
      }
    }
  }

  private static void check(String name, Kind kind, Way way, int ranks) throws Exception {
    var saved = new TreeMap<String, float[]>();
    train(way, kind.config, ranks, 1, SAVED, saved);
    train(way, kind.config, 2, SAVED + 1, STEPS, saved);
    var expected = kind.expected();
    for (int slot = 0; slot < expected.length; slot++) {
      float[] actual = saved.get(LAYOUT.slots().get(slot).name());
      for (int i = 0; i < actual.length; i++) {
        double value = expected[slot][i];
        assertThat((double) actual[i])
            .as("%s, %s, slot %d, element %d", kind, name, slot, i)
            .isCloseTo(value, within(1e-6 * Math.max(1, Math.abs(value))));
      }
    }
  }

  @ParameterizedTest
  @EnumSource
  void givenAHundredSteps_whenSharedAndSavedAndRestored_thenEachValueIsThatOfTheFormula(Kind kind)
      throws Exception {
    check("whole", kind, (config, share) -> new Whole(config, share, false), 1);
    check("whole, moments shared", kind, (config, share) -> new Whole(config, share, true), 3);
    for (int zero = 0; zero <= 3; zero++) {
      int stage = zero;
      check("ZeRO " + zero, kind, (config, share) -> new InParts(config, share, stage), 3);
    }
  }
}
