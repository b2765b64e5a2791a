package dev.muster.planner;

import dev.muster.planner.Layout.Recompute;

/**
 * The costs at the rates of an {@link Efficiency}, whatever the sizes of the matrices. They serve
 * clusters whose rates were measured, and programs without fused attention.
 */
record PlainCosts(
    TransformerSpec model,
    ClusterSpec cluster,
    Layout layout,
    int batch,
    ProgramTraits software,
    Efficiency of)
    implements StepCosts {
  private static final int FORWARD_AND_BACKWARD = 3; // a backward pass is two forward ones

  /** Bytes that unfused attention moves for each score. */
  private static final double SCORE_BYTES = 13;

  /** Bytes that element-wise operations move for each number of the stream between layers. */
  private static final double STREAM_BYTES = 22;

  private static final int CROWD = 4;

  /** On a GPU it is short; what it takes there is fixed, as far as measured steps tell. */
  @Override
  public double updating(double bytes) {
    return cluster.processor() ? bytes / memoryRate() : 0;
  }

  private double tokens() {
    return (double) layout.microBatch() * model.sequence() / layout.context();
  }

  /** Constants that count bytes are those of numbers of 16 bits. */
  private double wider(double bytes) {
    return bytes * cluster.numberBytes() / 2;
  }

  private double stream() {
    return tokens() * model.hidden();
  }

  /**
   * Returns a layer's seconds for one micro-batch, forward and backward. The GPU computes while the
   * host launches kernels.
   */
  @Override
  public double layer(Recompute recompute, double exchanges) {
    double again = recompute == Recompute.ALL ? 4.0 / FORWARD_AND_BACKWARD : 1;
    double gpu = FORWARD_AND_BACKWARD * again * (matrices() + scores() + elements());
    gpu += recompute == Recompute.SCORES ? scores() : 0;
    gpu += exchanges;
    double start = again * of.startSeconds();
    double crowded = layout.tensor() > CROWD ? of.crowdedSeconds() : 0;
    return Math.max(start + crowded, gpu + of.unhidden() * start);
  }

  private double matrices() {
    return tokens() * model.matrixOperations() / layout.tensor() / matrixRate();
  }

  private double matrixRate() {
    return of.matrix() * cluster.operations();
  }

  private double memoryRate() {
    return of.memory() * cluster.memoryRate();
  }

  private double scores() {
    double computed = tokens() * model.scoreOperations() / layout.tensor() / matrixRate();
    double width = (double) model.heads() * model.headWidth();
    double moved =
        software.fusedAttention()
            ? 8 * tokens() * width
            : SCORE_BYTES * model.heads() * tokens() * model.sequence();
    return computed + wider(moved) / layout.tensor() / memoryRate();
  }

  private double elements() {
    double inside = 6.0 * model.hidden() + (model.gated() ? 6.0 : 4.0) * model.activeFeedForward();
    double whole =
        STREAM_BYTES * model.hidden() / (layout.sequenceParallel() ? layout.tensor() : 1);
    return wider(tokens() * (whole + inside / layout.tensor())) / memoryRate();
  }

  /** Among the ranks that share matrices, sequences or experts. */
  @Override
  public double exchanges() {
    return ofMatrices() + ofSequences() + ofExperts();
  }

  private boolean again() {
    return layout.recompute() == Recompute.ALL;
  }

  /** Keys and values go round while others are computed with; gradients of them, too. */
  private double ofSequences() {
    int ranks = layout.context();
    if (ranks == 1) {
      return 0;
    }
    double width = 2.0 * model.keyHeads() * model.headWidth() / layout.tensor();
    double sent = wider(2 * tokens() * width) * (ranks - 1);
    boolean inNode = layout.tensor() * ranks <= cluster.gpusPerNode();
    double rate = inNode ? of.node() * cluster.nodeRate() : of.network() * cluster.networkRate();
    double seen = software.fusedAttention() ? ProgramTraits.SEEN : 1;
    return (FORWARD_AND_BACKWARD + (again() ? 1 : 0))
        * (of.collectiveSeconds() + sent / rate * seen);
  }

  /**
   * Tokens go to the experts that they are for, and back; their gradients likewise. To each other
   * node a token goes once, whatever the number of its experts there.
   */
  private double ofExperts() {
    int ranks = layout.experts();
    if (ranks == 1) {
      return 0;
    }
    double token = wider(2 * stream()) / layout.tensor();
    int nodes = Math.ceilDiv(ranks, cluster.gpusPerNode());
    double reached = nodes * (1 - Math.pow(1 - 1.0 / nodes, model.active()));
    double outside = token * reached * (nodes - 1) / nodes / (of.network() * cluster.networkRate());
    double inside = token * model.active() * (ranks - 1) / ranks / (of.node() * cluster.nodeRate());
    return (again() ? 6 : 4) * (of.collectiveSeconds() + Math.max(inside, outside));
  }

  private double ofMatrices() {
    if (layout.tensor() == 1) {
      return 0;
    }
    int times = 4 + (again() ? 2 : 0) + (layout.sequenceParallel() ? 1 : 0);
    double sending = reduced(layout.tensor(), wider(2 * stream())) / among(layout.tensor());
    boolean hidden = software.overlapsTensors() && layout.tensor() <= cluster.gpusPerNode();
    return times * (of.collectiveSeconds() + sending * (hidden ? ProgramTraits.SEEN : 1));
  }

  /** Bytes that each of so many sends to add up {@code bytes}. */
  private static double reduced(int ranks, double bytes) {
    return 2.0 * (ranks - 1) / ranks * bytes;
  }

  /** Bytes per second between neighbours; beyond a node its GPUs share the network. */
  private double among(int ranks) {
    return ranks <= cluster.gpusPerNode()
        ? of.node() * cluster.nodeRate()
        : cluster.gpusPerNode() * of.network() * cluster.networkRate();
  }

  @Override
  public double output() {
    return FORWARD_AND_BACKWARD
        * 2
        * tokens()
        * model.embeddingWeights()
        / layout.tensor()
        / (of.output() * cluster.operations());
  }

  private boolean oneNode() {
    return layout.gpus() <= cluster.gpusPerNode();
  }

  @Override
  public double hop() {
    if (layout.stages() == 1) {
      return 0;
    }
    double inside = of.node() * cluster.nodeRate();
    double between = oneNode() ? inside : of.network() * cluster.networkRate();
    double sent = wider(2 * stream()) / layout.tensor() / between;
    double gathered = reduced(layout.tensor(), wider(stream())) / inside;
    return layout.chunks() * (of.hopSeconds() + 2 * (sent + gathered));
  }

  /** Experts have fewer copies than all else. */
  @Override
  public double gradients() {
    double exchange =
        exchange(layout.copies(), layout.denseWeights(model, software))
            + exchange(layout.expertCopies(), layout.expertWeights(model));
    exchange *= 1 + 0.5 * more();
    return exchange
        * (software.overlapsGradients() && layout.stages() == 1 ? ProgramTraits.SEEN : 1);
  }

  /** Exchanges of half the volume that all micro-batches need, beyond two a step. */
  private int more() {
    int times = layout.microBatches(batch);
    return switch (layout.zero()) {
      case 2 -> times - 1; // gradients go after each
      case 3 -> 2 * times - 1; // weights come twice for each
      default -> 0;
    };
  }

  private double exchange(int copies, double weights) {
    int inNode = Math.min(copies, Math.max(1, cluster.gpusPerNode() / layout.tensor()));
    double inside = of.node() * cluster.nodeRate();
    double rate =
        oneNode() ? inside : Math.min(inNode * of.network() * cluster.networkRate(), inside);
    return reduced(copies, wider(2 * weights)) / rate;
  }
}
