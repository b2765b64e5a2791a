package dev.muster.planner;

import dev.muster.planner.Layout.Recompute;
import dev.muster.planner.Offload.Kept;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.OptionalInt;
import java.util.function.BinaryOperator;
import java.util.function.IntPredicate;
import java.util.function.Predicate;
import java.util.stream.IntStream;

/**
 * All layouts of a training that fit, the fastest first.
 *
 * @param batch sequences a step, over all copies
 * @param kept what lies in the memory of the hosts, so that more fits into GPUs
 */
public record Search(
    TransformerSpec model,
    ClusterSpec cluster,
    int gpus,
    int batch,
    ProgramTraits software,
    Efficiency of,
    Kept kept) {
  private static final int CHUNKS_MAX = 8;
  private static final int TUNED_CHUNKS_MAX = 12;
  private static final int SHARERS_MAX = 64; // of experts
  private static final int MICRO_BATCH_MAX = 64;
  private static final int NAMED_MAX = 1 << 16;
  private static final int BATCH_MAX = 1 << 24;
  private static final int GPUS_MAX = 1 << 20;

  /** One way to train. */
  public record Choice(Layout layout, Memory memory, StepTime time) {}

  /** Checks what no layout could mend. */
  public Search {
    if (gpus < 1 || batch < 1 || gpus > 2 * GPUS_MAX || batch > BATCH_MAX) {
      throw new IllegalArgumentException(
          "plans are for 1 to %d GPUs and 1 to %d sequences a step: gpus=%d batch=%d"
              .formatted(2 * GPUS_MAX, BATCH_MAX, gpus, batch));
    }
  }

  /** On a cluster. */
  public Search(TransformerSpec model, Cluster on, int batch) {
    this(model, on.kind(), on.gpus(), batch, on.software(), on.of(), Kept.NOTHING);
  }

  /** The best few as a table has them. */
  public Plan plan(int most) {
    return plan(best(most));
  }

  /** These as a table has them. */
  public Plan plan(List<Choice> best) {
    return new Plan(
        model.name(),
        model.parameters(),
        new Cluster(gpus, cluster, of),
        batch,
        model.sequence(),
        model.operationsPerToken(false) * model.sequence(),
        best);
  }

  /** Returns this search for another number of GPUs. */
  public Search on(int others) {
    return new Search(model, cluster, others, batch, software, of, kept);
  }

  /** Returns this search with another choice of what is offloaded to host memory. */
  public Search with(Kept there) {
    return new Search(model, cluster, gpus, batch, software, of, there);
  }

  /**
   * The best few, of which no two differ in details alone.
   *
   * @return empty: nothing fits
   */
  public List<Choice> best(int most) {
    return best(most, cuts(), _ -> true);
  }

  /**
   * The same of some layouts. The event clock plays only those whose estimate leaves them a chance.
   */
  public List<Choice> best(int most, List<ParallelDegrees> cuts, Predicate<Layout> wanted) {
    record Estimated(Choice choice, double seconds) {}

    var byShape = new LinkedHashMap<List<Integer>, Choice>();
    boolean wide = !offers(cuts, wanted, false);
    var candidates =
        cuts.stream()
            .flatMap(cut -> fitting(cut, wanted, wide).stream())
            .map(choice -> new Estimated(choice, choice.time().total()))
            .sorted(Comparator.comparingDouble(Estimated::seconds))
            .toList();
    var faster = Comparator.<Choice>comparingDouble(choice -> choice.time().total());
    List<Choice> best = List.of();
    for (var next : candidates) {
      if (best.size() == most && next.seconds >= best.getLast().time().total()) {
        break;
      }
      var l = next.choice.layout();
      var shape = List.of(l.tensor(), l.stages(), l.zero(), l.context(), l.experts());
      if (!byShape.containsKey(shape) || next.seconds < byShape.get(shape).time().total()) {
        byShape.merge(shape, played(next.choice), BinaryOperator.minBy(faster));
        best = byShape.values().stream().sorted(faster).limit(most).toList();
      }
    }
    return best;
  }

  /** All that fit. */
  public List<Choice> all() {
    return cuts().stream().flatMap(cut -> fitting(cut).stream()).map(this::played).toList();
  }

  private Choice played(Choice estimated) {
    return new Choice(
        estimated.layout(), estimated.memory(), prediction(estimated.layout()).time());
  }

  private Prediction prediction(Layout layout) {
    return new Prediction(model, cluster, layout, batch, software, of);
  }

  /** All that the model allows, whatever the batch and the memory; at least one. */
  public List<ParallelDegrees> cuts() {
    return ParallelDegrees.all(model, gpus, cluster.gpusPerNode());
  }

  /** What each stage of a layout holds, first to last. */
  public List<Memory> stages(Layout layout) {
    return IntStream.range(0, layout.stages())
        .mapToObj(stage ->
            Memory.ofStage(model, cluster, layout, layout.microBatches(batch), software, stage))
        .toList();
  }

  /** The next larger number of these GPUs on which something fits, in whole nodes; to 3 %. */
  public OptionalInt nearest() {
    int perNode = cluster.gpusPerNode();
    for (int more = gpus; more < GPUS_MAX; ) {
      int stride =
          more < perNode ? 1 : perNode * Math.max(1, Integer.highestOneBit(more / perNode) / 32);
      more = (more / stride + 1) * stride;
      var there = on(more);
      if (there.cuts().stream().anyMatch(cut -> !there.fitting(cut).isEmpty())) {
        return OptionalInt.of(more);
      }
    }
    return OptionalInt.empty();
  }

  private List<Integer> experts(int ranks) {
    return ParallelDegrees.divisors(model.experts(), SHARERS_MAX).stream()
        .filter(e -> ranks % e == 0)
        .toList();
  }

  /**
   * Returns whether any layout is wanted, whatever memory it takes.
   *
   * @param cuts the degrees of parallelism to choose from
   */
  public boolean offers(List<ParallelDegrees> cuts, Predicate<Layout> wanted) {
    return offers(cuts, wanted, false) || offers(cuts, wanted, true);
  }

  private boolean offers(List<ParallelDegrees> cuts, Predicate<Layout> wanted, boolean wide) {
    for (var cut : cuts) {
      var sharers = experts(gpus / cut.stages());
      for (var plain : layouts(cut, wide)) {
        for (int zero = 0; zero <= (plain.copies() == 1 ? 0 : 3); zero++) {
          for (int experts : sharers) {
            if (wanted.test(plain.with(zero, experts).with(kept))) {
              return true;
            }
          }
        }
      }
    }
    return false;
  }

  /** With estimated times. */
  private List<Choice> fitting(ParallelDegrees cut) {
    return fitting(cut, _ -> true, false);
  }

  private List<Choice> fitting(ParallelDegrees cut, Predicate<Layout> wanted, boolean wide) {
    var found = new ArrayList<Choice>();
    var experts = experts(gpus / cut.stages());
    layouts(cut, wide).forEach(plain -> consider(plain, experts, wanted, found));
    return found;
  }

  /**
   * Returns the layouts without ZeRO and expert parallelism.
   *
   * @param wide whether to include micro-batches and numbers of chunks that are too large to be
   *     worth searching, for a user who names them
   */
  private List<Layout> layouts(ParallelDegrees cut, boolean wide) {
    if (batch % cut.data() != 0) {
      return List.of();
    }
    var layouts = new ArrayList<Layout>();
    int share = batch / cut.data();
    for (int micro : ParallelDegrees.divisors(share, wide ? NAMED_MAX : MICRO_BATCH_MAX)) {
      for (int chunks : chunks(cut.stages(), share / micro, wide)) {
        for (var recompute : Recompute.values()) {
          layouts.add(
              new Layout(
                  cut.tensor(),
                  cut.stages(),
                  cut.data(),
                  micro,
                  chunks,
                  recompute,
                  cut.tensor() > 1,
                  0,
                  cut.context(),
                  1,
                  Kept.NOTHING));
        }
      }
    }
    return layouts;
  }

  /**
   * Interleaved stages take turns in whole rounds, and each chunk has a layer at least. Megatron
   * counts the embedding and the output as layers, as in Llama 3's 126 layers on 128 chunks.
   */
  private List<Integer> chunks(int stages, int microBatches, boolean wide) {
    boolean turns = stages > 1 && microBatches % stages == 0;
    int most =
        switch (software.schedule()) {
          case GPIPE -> 1;
          case ONE_FORWARD_ONE_BACKWARD ->
              software.tuned()
                  ? Math.min(wide ? NAMED_MAX : TUNED_CHUNKS_MAX, (model.layers() + 2) / stages)
                  : Math.min(wide ? NAMED_MAX : CHUNKS_MAX, model.layers() / stages);
          case ZERO_BUBBLE -> model.layers() % stages == 0 ? 2 : 1;
        };
    return ParallelDegrees.divisors(Math.ceilDiv(model.layers(), stages), turns ? most : 1);
  }

  /**
   * ZeRO 1 costs no time, so it stands for 0, and 2 comes in only where it does not fit. In a
   * pipeline, 3 would gather the weights for each of many micro-batches. A stage that is left out
   * for such a reason is still planned where it alone is wanted.
   */
  private void consider(
      Layout plain, List<Integer> sharers, Predicate<Layout> wanted, List<Choice> found) {
    for (int experts : sharers) {
      IntPredicate asked = zero -> wanted.test(plain.with(zero, experts).with(kept));
      IntPredicate adds = zero -> asked.test(zero) && fits(plain.with(zero, experts), found);
      if (plain.copies() == 1) {
        adds.test(0);
      } else if (!asked.test(1)) {
        List.of(0, 2, 3).forEach(adds::test);
      } else {
        if (!adds.test(1) && (plain.stages() == 1 || software.tuned())) {
          adds.test(2);
        }
        if (plain.stages() == 1) {
          adds.test(3);
        }
      }
    }
  }

  private boolean fits(Layout layout, List<Choice> found) {
    var there = layout.with(kept);
    var memory = Memory.of(model, cluster, there, there.microBatches(batch), software);
    boolean fits = memory.fits(cluster);
    if (fits) {
      found.add(new Choice(there, memory, prediction(there).estimate()));
    }
    return fits;
  }
}
