package dev.muster.trainer.optimizer;

import static java.lang.foreign.ValueLayout.JAVA_DOUBLE;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Communicator;
import dev.muster.collectives.DType;
import dev.muster.trainer.ShardIndex;
import dev.muster.trainer.optimizer.ModelShardLayout.Unit;
import dev.muster.worker.NamedTensor;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;

/**
 * Parameters, gradients and moments of the part of a model that this rank computes with. Ranks that
 * compute with the same part may each keep only their share of the moments, also of the gradients,
 * also of the parameters: stages 1 to 3 of ZeRO (Rajbhandari et al., SC 2020).
 *
 * <p>What a rank keeps is its state; the rest comes from the others when it is computed with: once
 * a step, or in stage 3 before each pass through a block, which leaves room for the next one after
 * it. So {@link #apply} changes what the rank keeps, and nothing has to be staged. Step thread
 * only.
 */
public final class ZeroOptimizer implements Weights, AutoCloseable {
  private static final int GRADIENTS = 2; // from this stage on each keeps its share of them
  private static final int PARAMETERS = 3;

  private final AdamW adamW;
  private final int zero;
  private final GradientNorm norms;
  private final Arena arena = Arena.ofShared();
  private final Map<Unit, ShardedParameterUnit> units = new LinkedHashMap<>();
  private final Map<Boolean, Long> largest = new HashMap<>(); // room of a block, and of its experts
  private final MemorySegment number = arena.allocate(JAVA_DOUBLE);
  private Communicator all;
  private int taken = Unit.ENDS; // block whose parameters have the room
  private double norm;
  private double normHere; // of the first of two passes

  /**
   * With the values that a model starts with.
   *
   * @param zero stage of ZeRO; 0: each rank keeps all that it computes with
   */
  public ZeroOptimizer(
      AdamW adamW, int zero, ModelShardLayout part, ReplicaIndex copies, long seed) {
    this.adamW = adamW;
    this.zero = zero;
    this.norms = new GradientNorm(part.layout());
    part.units().stream()
        .filter(unit -> unit.block() != Unit.ENDS)
        .forEach(unit -> largest.merge(unit.experts(), bytes(part.of(unit)), Math::max));
    Function<Boolean, MemorySegment> rooms =
        memoized(experts -> arena.allocate(largest.get(experts), 64));
    boolean twice = adamW.looksAround();
    for (var unit : part.units()) {
      var own = part.of(unit);
      boolean common = comes(unit, PARAMETERS);
      var room =
          common
              ? rooms.apply(unit.experts()).asSlice(0, bytes(own))
              : arena.allocate(bytes(own), 64);
      units.put(
          unit,
          new ShardedParameterUnit(
              own,
              share(unit, copies),
              room,
              common || twice,
              comes(unit, GRADIENTS),
              twice,
              seed,
              arena));
    }
  }

  private static <K, V> Function<K, V> memoized(Function<K, V> make) {
    var made = new HashMap<K, V>();
    return key -> made.computeIfAbsent(key, make);
  }

  private static long bytes(ModelShardLayout part) {
    return (long) part.layout().floats() * Float.BYTES;
  }

  private boolean comes(Unit unit, int stage) {
    return zero >= stage && unit.block() != Unit.ENDS;
  }

  private ShardIndex share(Unit unit, ReplicaIndex copies) {
    if (zero == 0) {
      return ShardIndex.ALL;
    }
    return unit.experts() ? copies.experts() : copies.parameters();
  }

  /** Whether all ranks that compute with the same part have to make the same passes. */
  public boolean inStep() {
    return zero >= GRADIENTS;
  }

  /** Parameters and moments that this rank keeps. */
  public List<NamedTensor> tensors() {
    return units.values().stream().flatMap(u -> u.tensors(adamW.name()).stream()).toList();
  }

  /**
   * A new group.
   *
   * @param everybody all ranks
   * @param same the ranks that compute with the same parameters, but for experts
   * @param sameExperts likewise, of experts
   */
  public void joined(Communicator everybody, Communicator same, Communicator sameExperts) {
    all = everybody;
    Function<Boolean, MemorySegment> common =
        memoized(experts -> everybody.allocate(largest.get(experts)));
    units.forEach((unit, own) -> {
      long bytes = own.bytes();
      own.joined(
          unit.experts() ? sameExperts : same,
          comes(unit, GRADIENTS)
              ? common.apply(unit.experts()).asSlice(0, bytes)
              : everybody.allocate(bytes));
    });
  }

  @Override
  public List<Layout.Slot> slots() {
    return units.values().stream().flatMap(unit -> unit.slots().stream()).toList();
  }

  @Override
  public List<MemorySegment> values() {
    return units.values().stream().flatMap(unit -> unit.values().stream()).toList();
  }

  @Override
  public List<MemorySegment> gradients() {
    return units.values().stream().flatMap(unit -> unit.gradients().stream()).toList();
  }

  /** For a new step or an evaluation: gradients are zero, and parameters those of all ranks. */
  public void begin() {
    units.values().forEach(ShardedParameterUnit::begin);
    gather();
  }

  private void gather() {
    taken = Unit.ENDS;
    units.forEach((unit, own) -> {
      if ((zero > 0 || looksAround()) && !comes(unit, PARAMETERS)) {
        own.gather();
      }
    });
  }

  /**
   * Whether a step makes all passes twice: after {@link #reduce} the caller goes {@link #away},
   * makes them again, and reduces again.
   */
  public boolean looksAround() {
    return adamW.looksAround();
  }

  /** To the worst place nearby: gradients are zero, and parameters those of that place. */
  public void away() {
    normHere = norm;
    units.values().forEach(unit -> unit.leave(adamW.way(normHere)));
    gather();
  }

  @Override
  public void take(int block) {
    if (zero >= PARAMETERS && block != taken) {
      taken = block;
      of(block).forEach(ShardedParameterUnit::gather);
    }
  }

  @Override
  public void complete(int block) {
    if (zero >= GRADIENTS) {
      of(block).forEach(ShardedParameterUnit::reduce);
    }
  }

  private List<ShardedParameterUnit> of(int block) {
    return units.entrySet().stream()
        .filter(unit -> unit.getKey().block() == block)
        .map(Map.Entry::getValue)
        .toList();
  }

  /** After the last pass of a step: sums the gradients that are left, and the norm of all. */
  public void reduce() {
    units.forEach((unit, own) -> {
      if (!comes(unit, GRADIENTS)) {
        own.reduce();
      }
    });
    double squares = 0;
    for (var unit : units.values()) {
      squares += unit.square(norms);
    }
    number.set(JAVA_DOUBLE, 0, squares);
    all.allReduce(new Buffer(number, DType.FLOAT64));
    norm = Math.sqrt(number.get(JAVA_DOUBLE, 0));
  }

  /** Changes what this rank keeps; uses no collective. */
  public void apply(long step) {
    units.values().forEach(unit -> unit.apply(adamW, normHere, norm, step));
  }

  @Override
  public void close() {
    arena.close();
  }
}
