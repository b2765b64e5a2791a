package dev.muster.trainer;

import dev.muster.collectives.Communicator;
import dev.muster.collectives.Slices;
import dev.muster.protocol.topology.Mesh;
import dev.muster.trainer.device.TransferredBytes;
import dev.muster.trainer.gpt.GptStage;
import dev.muster.trainer.optimizer.AdamW;
import dev.muster.trainer.optimizer.ReplicaIndex;
import dev.muster.trainer.optimizer.ZeroOptimizer;
import dev.muster.trainer.text.Corpus;
import dev.muster.trainer.text.Windows;
import dev.muster.worker.NamedTensor;
import dev.muster.worker.Step;
import dev.muster.worker.Trainer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;

/** Trains a GPT of which each rank holds a part, as the layout of the job says. */
final class ModelParallelTrainer implements Trainer {
  private static final int EVALUATION_SAMPLES = 64;
  private static final double MIB = 1 << 20;

  private final ModelParallelConfig own;
  private final AdamW.Config config;
  private final Corpus corpus;
  private final Windows windows;
  private final LanguageModelTrainer.Plan plan;
  private final long seed;
  private ModelParallelConfig parts; // in the layout of the group
  private Held held; // null: not laid out yet
  private ParallelGroups groups;
  private double heldOutLoss = Double.NaN;
  private TransferredBytes moved = TransferredBytes.NONE; // in the last step

  /** What depends on the place. */
  private record Held(
      RankCoordinates seat, ReplicaIndex copies, GptStage stage, ZeroOptimizer optimizer) {
    static Held of(
        ModelParallelConfig parts,
        AdamW.Config config,
        RankCoordinates seat,
        ReplicaIndex copies,
        long seed) {
      var layout = GptStage.part(parts.model(), seat);
      var optimizer = new ZeroOptimizer(new AdamW(config), parts.zero(), layout, copies, seed);
      return of(parts, seat, copies, optimizer);
    }

    private static Held of(
        ModelParallelConfig parts,
        RankCoordinates seat,
        ReplicaIndex copies,
        ZeroOptimizer optimizer) {
      var stage =
          new GptStage(parts.model(), seat, optimizer, parts.microBatches(), parts.deviceBytes());
      return new Held(seat, copies, stage, optimizer);
    }

    /** Whether a rank there has the same parameters and moments. */
    boolean same(RankCoordinates other, ReplicaIndex others) {
      return copies.equals(others) && seat.in(other.window()).equals(other);
    }

    /** What it holds stays as it is, and computes other bytes of each window. */
    Held in(ModelParallelConfig parts, RankCoordinates other) {
      stage.close();
      return of(parts, other, copies, optimizer);
    }

    void close() {
      stage.close();
      optimizer.close();
    }
  }

  ModelParallelTrainer(
      ModelParallelConfig parts,
      AdamW.Config config,
      Corpus corpus,
      LanguageModelTrainer.Plan plan,
      long seed) {
    this.own = parts;
    this.parts = parts;
    this.config = config;
    this.corpus = corpus;
    this.windows = corpus.trainingWindows(plan.context());
    this.plan = plan;
    this.seed = seed;
  }

  @Override
  public void place(int rank, int worldSize) {
    place(rank, worldSize, own);
  }

  @Override
  public void place(int rank, int worldSize, Mesh mesh) {
    place(rank, worldSize, own.in(mesh));
  }

  private void place(int rank, int worldSize, ModelParallelConfig layout) {
    parts = layout;
    var seat = parts.seat(rank, worldSize);
    var copies = parts.zero() == 0 ? ReplicaIndex.ONE : parts.axes().copies(rank, worldSize);
    if (held == null || !held.same(seat, copies)) {
      end(held);
      held = Held.of(parts, config, seat, copies, seed);
    } else if (!held.seat.equals(seat)) {
      held = held.in(parts, seat);
    }
  }

  private static void end(Held former) {
    if (former != null) {
      former.close();
    }
  }

  private Held held() {
    if (held == null) {
      place(0, 1);
    }
    return held;
  }

  @Override
  public List<NamedTensor> state() {
    return held().optimizer.tensors();
  }

  @Override
  public Dataset dataset() {
    return new Dataset(windows.count(), plan.batch(), plan.context(), "tokens");
  }

  @Override
  public void joined(Communicator communicator) {
    groups = ParallelGroups.of(parts.axes(), communicator);
    held().optimizer.joined(communicator, groups.same(), groups.sameExperts());
    held.stage.joined(groups);
  }

  @Override
  public double compute(Step step) {
    held.optimizer.begin();
    final var before = held.stage.moved();
    var rounds = new ArrayList<ParallelGroups.Round>();
    double share = 0;
    for (var round = next(step); round.most() > 0; round = next(step)) {
      share += gradients(round, step);
      rounds.add(round);
    }
    held.stage.complete();
    double loss = groups.sum(share);
    LanguageModelTrainer.requireFinite(step, loss);
    held.optimizer.reduce();
    if (held.optimizer.looksAround()) {
      held.optimizer.away();
      rounds.forEach(round -> gradients(round, step));
      held.stage.complete();
      held.optimizer.reduce();
    }
    moved = held.stage.moved().since(before);
    return loss;
  }

  private double gradients(ParallelGroups.Round round, Step step) {
    return held.stage.gradients(windows, round.samples(), round.most(), 1.0 / step.globalSamples());
  }

  private ParallelGroups.Round next(Step step) {
    return groups.next(step, held.optimizer.inStep() || held.seat.experts().cut());
  }

  @Override
  public void apply(Step step) {
    held.optimizer.apply(LanguageModelTrainer.counted(step));
  }

  /** The copies share the windows. */
  @Override
  public void beforeEvaluation() {
    Windows heldOut = corpus.heldOutWindows(plan.context());
    long[] all = plan.evaluated(heldOut);
    var copy = parts.axes().copy(groups.all().rank(), groups.all().worldSize());
    var own = Slices.of(all.length, copy.own(), copy.of());
    int passes = Math.ceilDiv(Math.ceilDiv(all.length, copy.of()), EVALUATION_SAMPLES);
    held.optimizer.begin();
    long[] samples = Arrays.copyOfRange(all, (int) own.from(), (int) own.to());
    double nats = groups.sum(held.stage.nats(heldOut, samples, passes));
    heldOutLoss = nats / ((double) all.length * plan.context());
  }

  @Override
  public Evaluation evaluate() {
    var found = plan.evaluation(corpus, heldOutLoss);
    if (moved.equals(TransferredBytes.NONE)) {
      return found;
    }
    var report = new ArrayList<>(found.report());
    report.add(
        String.format(
            Locale.ROOT,
            "in a step the first rank moved %.2f MiB of parameters to its device, and %.2f MiB of"
                + " gradients back",
            moved.there() / MIB,
            moved.back() / MIB));
    return new Evaluation(found.loss(), report);
  }

  @Override
  public void close() {
    end(held);
    corpus.close();
  }
}
