package dev.muster.planner.finetune;

import dev.muster.planner.GpuCatalog;
import dev.muster.planner.Recipe.Format;
import dev.muster.planner.Recipe.Optimizer;
import dev.muster.planner.finetune.FineTune.Settings;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Finds the smallest changes with which a fine-tune would fit. */
public final class Remedies {
  private static final int SHOWN = 5;
  private static final int GPUS_MAX = 4096;
  private static final int SEQUENCE_MIN = 512;

  /**
   * One way to make it fit.
   *
   * @param flags the {@code muster plan} flags to add, replacing any of the same name
   */
  public record Remedy(String flags, Footprint footprint) {}

  private record Change(String flags, UnaryOperator<FineTune> apply) {}

  /** A fine-tune after some changes; {@code steps} says how far each setting went, 0: nowhere. */
  private record Changed(FineTune tune, List<Integer> steps, List<Change> changes) {
    boolean includes(Changed other) {
      return IntStream.range(0, steps.size()).allMatch(i -> steps.get(i) >= other.steps.get(i));
    }

    Changed then(int step, List<Change> more) {
      var after = more.isEmpty() ? tune : more.getFirst().apply().apply(tune);
      return new Changed(after, joined(steps, List.of(step)), joined(changes, more));
    }
  }

  private Remedies() {}

  /** Returns a few sets of changes of which no part would do, and then how many GPUs would. */
  public static List<Remedy> of(FineTune tune) {
    var all = List.of(new Changed(tune, List.of(), List.of()));
    for (var setting : settings(tune)) {
      var next = new ArrayList<Changed>();
      for (var before : all) {
        next.add(before.then(0, List.of()));
        for (int step = 0; step < setting.size(); step++) {
          next.add(before.then(step + 1, List.of(setting.get(step))));
        }
      }
      all = next;
    }
    // A set comes after all its parts, so one pass finds the minimal ones.
    var minimal = new ArrayList<Changed>();
    for (var changed : all) {
      if (minimal.stream().noneMatch(changed::includes)
          && changed.tune().fits(changed.tune().answer())) {
        minimal.add(changed);
      }
    }
    var found =
        minimal.stream()
            .sorted(Comparator.comparingInt(changed -> changed.changes().size()))
            .limit(SHOWN)
            .map(changed ->
                new Remedy(
                    changed.changes().stream().map(Change::flags).collect(Collectors.joining(" ")),
                    changed.tune().answer()))
            .toList();
    return joined(found, moreGpus(tune).stream().toList());
  }

  /** Returns the steps that each setting can take. The first settings change the result most. */
  private static List<List<Change>> settings(FineTune tune) {
    var method = tune.method();
    var set = tune.settings();
    var precision = method.recipe().precision();
    var optimizer = method.recipe().optimizer();
    boolean adam = optimizer == Optimizer.ADAMW || optimizer == Optimizer.ADAMW_FUSED;
    boolean bf16 = !GpuCatalog.lacks(tune.gpu(), "bf16");
    return List.of(
        shorter(tune),
        joined(
            ofMethod(method.full(), "--lora", m -> m.withAdapters(false)),
            ofMethod(!method.quantized(), "--qlora", m -> m.withAdapters(true))),
        joined(
            ofMethod(precision == Format.FP32, "--precision mixed", m -> m.with(Format.MIXED)),
            ofMethod(
                precision != Format.BF16 && bf16, "--precision bf16", m -> m.with(Format.BF16))),
        joined(
            ofMethod(
                optimizer == Optimizer.ADAMW,
                "--optimizer adamw-fused",
                m -> m.with(Optimizer.ADAMW_FUSED)),
            ofMethod(adam, "--optimizer adamw-8bit", m -> m.with(Optimizer.ADAMW_8BIT))),
        ofMethod(!method.fusedLoss(), "--fused-loss", m -> m.fusing(false, true)),
        ofMethod(!method.fusedAttention(), "(no --unfused)", m -> m.fusing(true, false)),
        ofSettings(
            set.zero() != null && set.zero() < 3 && tune.gpus() > 1,
            "--zero 3",
            s -> new Settings(3, s.checkpointing(), s.microBatch(), s.batch())),
        ofSettings(
            Boolean.FALSE.equals(set.checkpointing()),
            "--recompute all",
            s -> new Settings(s.zero(), true, s.microBatch(), s.batch())),
        ofSettings(
            set.microBatch() != null && set.microBatch() > 1,
            "--micro-batch 1",
            s -> new Settings(s.zero(), s.checkpointing(), 1, s.batch())));
  }

  private static List<Change> ofMethod(boolean possible, String flags, UnaryOperator<Method> how) {
    return possible ? List.of(new Change(flags, t -> t.with(how.apply(t.method())))) : List.of();
  }

  private static List<Change> ofSettings(
      boolean possible, String flags, UnaryOperator<Settings> how) {
    return possible ? List.of(new Change(flags, t -> t.with(how.apply(t.settings())))) : List.of();
  }

  private static List<Change> shorter(FineTune tune) {
    int first = Integer.highestOneBit(tune.model().sequence() - 1);
    return IntStream.iterate(first, length -> length >= SEQUENCE_MIN, length -> length / 2)
        .mapToObj(length -> new Change("--seq " + length, t -> t.over(length)))
        .toList();
  }

  private static Optional<Remedy> moreGpus(FineTune tune) {
    var set = tune.settings();
    for (int gpus = 2 * Integer.highestOneBit(tune.gpus()); gpus <= GPUS_MAX; gpus *= 2) {
      int unit = gpus * (set.microBatch() == null ? 1 : set.microBatch());
      Integer batch = set.batch() == null ? null : Math.ceilDiv(set.batch(), unit) * unit;
      var settings = new Settings(set.zero(), set.checkpointing(), set.microBatch(), batch);
      var more = new FineTune(tune.model(), tune.method(), tune.gpu(), gpus, settings);
      var answer = more.answer();
      if (more.fits(answer)) {
        var larger = batch == null || batch.equals(set.batch()) ? "" : " --batch " + batch;
        return Optional.of(
            new Remedy("--gpus %dx%s%s".formatted(gpus, tune.gpu().gpu(), larger), answer));
      }
    }
    return Optional.empty();
  }

  private static <T> List<T> joined(List<T> first, List<T> second) {
    var both = new ArrayList<>(first);
    both.addAll(second);
    return both;
  }
}
