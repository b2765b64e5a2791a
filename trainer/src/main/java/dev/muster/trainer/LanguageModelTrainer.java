package dev.muster.trainer;

import dev.muster.collectives.Communicator;
import dev.muster.trainer.optimizer.ModelState;
import dev.muster.trainer.optimizer.Optimizer;
import dev.muster.trainer.text.Corpus;
import dev.muster.trainer.text.Entropy;
import dev.muster.trainer.text.Windows;
import dev.muster.worker.NamedTensor;
import dev.muster.worker.Step;
import dev.muster.worker.Trainer;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * Data-parallel training of a {@link Model} on a {@link Corpus}: every rank holds all parameters
 * and uses a share of each batch, or as many ranges of it as it has computed when none are left.
 */
final class LanguageModelTrainer implements Trainer {
  private final Model model;
  private final ModelState state;
  private final Optimizer optimizer;
  private final Optional<PerturbedModel> nearby;
  private final Corpus corpus;
  private final Windows windows;
  private final Plan plan;
  private final Arena arena;

  /**
   * @param context bytes of a window
   * @param batch windows per step over all ranks
   * @param evaluationWindows held-out windows to evaluate on, evenly spread; 0 for all, of a long
   *     text as many as {@link #SAMPLED_BYTES} hold
   * @param pass most windows that a rank computes at once, which takes memory; 0 for its share
   */
  record Plan(int context, int batch, int evaluationWindows, int pass) {
    private static final long WHOLE_BYTES_MAX = 8L << 20;
    private static final long SAMPLED_BYTES = 1L << 17; // as many as the shipped text holds out

    /** How many of {@code count} windows to evaluate on. */
    long evaluated(long count) {
      if (evaluationWindows > 0) {
        return Math.min(evaluationWindows, count);
      }
      return count * context <= WHOLE_BYTES_MAX ? count : SAMPLED_BYTES / context;
    }

    /** Which windows to evaluate on: all, or some at equal distances. */
    long[] evaluated(Windows heldOut) {
      long count = heldOut.count();
      long taken = evaluated(count);
      return LongStream.range(0, taken).map(i -> i * count / taken).toArray();
    }

    /** What a rank computes at once of these, in their order. */
    List<long[]> passes(long[] samples) {
      int size = pass == 0 ? samples.length : pass;
      return IntStream.range(0, Math.ceilDiv(samples.length, size))
          .mapToObj(
              i -> Arrays.copyOfRange(samples, i * size, Math.min(samples.length, (i + 1) * size)))
          .toList();
    }

    /** What it means that a model has this loss on the held-out text. */
    Evaluation evaluation(Corpus corpus, double loss) {
      long count = corpus.heldOutWindows(context).count();
      var entropy = Entropy.of(corpus);
      var report = new ArrayList<>(report(loss, entropy));
      if (!entropy.whole()) {
        report.add(
            ("the text is long: %d of %d held-out sequences were evaluated, and bytes"
                    + " were counted on"
                    + " pieces of it")
                .formatted(evaluated(count), count));
      }
      return new Evaluation(loss, report);
    }
  }

  /**
   * @param nearby for an optimizer that looks there
   * @param arena holds the state's memory; closed with this trainer
   */
  LanguageModelTrainer(
      Model model,
      ModelState state,
      Optimizer optimizer,
      Optional<PerturbedModel> nearby,
      Corpus corpus,
      Plan plan,
      Arena arena) {
    this.model = model;
    this.state = state;
    this.optimizer = optimizer;
    this.nearby = nearby;
    this.corpus = corpus;
    this.windows = corpus.trainingWindows(plan.context);
    this.plan = plan;
    this.arena = arena;
  }

  @Override
  public List<NamedTensor> state() {
    return Stream.concat(state.tensors().stream(), optimizer.moments().stream()).toList();
  }

  @Override
  public void place(int rank, int worldSize) {
    optimizer.place(rank, worldSize);
  }

  @Override
  public Dataset dataset() {
    return new Dataset(windows.count(), plan.batch, plan.context, "tokens");
  }

  @Override
  public void joined(Communicator communicator) {
    optimizer.joined(communicator);
  }

  @Override
  public double compute(Step step) {
    List<MemorySegment> cleared = optimizer.cleared();
    var used = new ArrayList<long[]>();
    double share = 0;
    for (long[] samples = step.next(); samples.length > 0; samples = step.next()) {
      boolean last = samples.length == step.samples().length;
      var passes = plan.passes(samples);
      for (long[] pass : passes) {
        var gradients =
            last && pass == passes.getLast()
                ? new Gradients(cleared, optimizer::complete)
                : Gradients.of(cleared);
        share += model.gradients(gradients, windows, pass, 1.0 / step.globalSamples());
      }
      used.addAll(passes);
    }
    double loss = optimizer.reduce((float) share);
    requireFinite(step, loss);
    nearby.ifPresent(other -> other.look(windows, used, 1.0 / step.globalSamples()));
    optimizer.prepare(counted(step));
    return loss;
  }

  static void requireFinite(Step step, double loss) {
    if (!Double.isFinite(loss)) {
      throw new IllegalStateException(
          "training diverged: step="
              + step.number()
              + " loss="
              + loss
              + "; lower learning-rate or raise warmup-steps");
    }
  }

  @Override
  public void apply(Step step) {
    optimizer.apply(counted(step));
  }

  /** Number 0 is a rehearsal. */
  static long counted(Step step) {
    return Math.max(1, step.number());
  }

  @Override
  public Evaluation evaluate() {
    Windows heldOut = corpus.heldOutWindows(plan.context);
    return plan.evaluation(corpus, model.loss(heldOut, plan.evaluated(heldOut)));
  }

  private static List<String> report(double loss, Entropy entropy) {
    return List.of(
        line("held-out loss of the model", loss),
        line("held-out unigram cross-entropy (counted on the training part)", entropy.unigram()),
        line("held-out bigram cross-entropy (counted on the training part)", entropy.bigram()),
        line(
            "held-out bigram conditional entropy (counted on the held-out part itself)",
            entropy.heldOutBigram()),
        loss < entropy.heldOutBigram()
            ? "the model predicts the held-out text better than its own byte pairs do"
            : "the model has not yet passed the bigram entropy: train longer");
  }

  private static String line(String what, double natsPerByte) {
    return String.format(Locale.ROOT, "%s: %.4f nats per byte", what, natsPerByte);
  }

  @Override
  public void close() {
    model.close();
    nearby.ifPresent(other -> other.model().close());
    optimizer.close();
    corpus.close();
    arena.close();
  }
}
