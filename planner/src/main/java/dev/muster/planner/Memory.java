package dev.muster.planner;

import dev.muster.planner.Layout.Recompute;

/**
 * What a GPU holds, in bytes. Activations by the formulas of Korthikanti et al. ("Reducing
 * activation recomputation in large transformer models").
 *
 * @param states weights, gradients, and what the optimizer keeps
 * @param activations the activations that the layers keep
 * @param output what predicting words takes beside them
 * @param others what programs take in any case: contexts, buffers of exchanges, fragments
 * @param host the host memory that the offloaded states of all GPUs of its node take
 */
public record Memory(double states, double activations, double output, double others, double host) {

  /** The usable share of a GPU's memory; the rest is lost to fragmentation. */
  static final double USABLE = 0.94;

  private static final double OTHERS = 3.0 * (1 << 30);

  private static final double OTHERS_OF_PROCESSOR = 0.3 * (1 << 30);

  /** Whether GPUs and hosts have room for it. */
  boolean fits(ClusterSpec cluster) {
    return total() <= USABLE * cluster.memoryBytes() && host <= cluster.hostBytes();
  }

  /** All that is in the GPU. */
  public double total() {
    return states + activations + output + others;
  }

  /**
   * Returns the memory of the fullest stage: the first has most activations, the last has the
   * logits.
   */
  public static Memory of(
      TransformerSpec model,
      ClusterSpec cluster,
      Layout layout,
      int microBatches,
      ProgramTraits software) {
    var first = ofStage(model, cluster, layout, microBatches, software, 0);
    var last = ofStage(model, cluster, layout, microBatches, software, layout.stages() - 1);
    return last.total() > first.total() ? last : first;
  }

  /** Returns the memory of one stage, counted from 0. */
  public static Memory ofStage(
      TransformerSpec model,
      ClusterSpec cluster,
      Layout layout,
      int microBatches,
      ProgramTraits software,
      int stage) {
    var precision = software.recipe().bytes(cluster);
    double layers = layout.layers(model, stage);
    double shared = layers * (model.layerWeights() - model.expertWeights());
    double weights =
        (shared + layout.embeddings(model, software, stage) * model.embeddingWeights())
            / layout.tensor();
    double experts = layers * model.expertWeights() / layout.expertParts();
    double words =
        4.0
            * layout.microBatch()
            * model.sequence()
            * model.vocabulary()
            / layout.tensor()
            / layout.context();
    double layer =
        (double) (model.layerWeights() - model.expertWeights()) / layout.tensor()
            + (double) model.expertWeights() / layout.expertParts();
    double largest = Math.max(layer, (double) model.embeddingWeights() / layout.tensor());
    int zero = layout.zero();
    int copies = software.shards(layout.copies());
    int expertCopies = software.shards(layout.expertCopies());
    double gathered = 2 * precision.weight() * largest; // one computes, one comes
    double fetched = zero == 3 && copies > 1 ? gathered : 0;
    if (zero == 2 && layout.stages() > 1) {
      // Gradients stay whole until a round of micro-batches has gone through their chunk.
      double whole = layout.chunks() > 1 ? (weights + experts) / layout.chunks() : layer;
      fetched += precision.gradient() * whole;
    }
    double passes = software.schedule().kept(layout.pipeline(microBatches), stage);
    return new Memory(
        switch (layout.kept()) {
          case NOTHING ->
              fetched
                  + precision.bytes(weights, copies, zero)
                  + precision.bytes(experts, expertCopies, zero);
          case OPTIMIZER -> // gradients leave as they come
              fetched
                  + precision.weight()
                      * (weights / (zero == 3 ? copies : 1)
                          + experts / (zero == 3 ? expertCopies : 1));
          case OPTIMIZER_AND_WEIGHTS -> gathered;
        },
        passes
            * layers
            / layout.chunks()
            * layer(model, layout, software)
            * cluster.numberBytes()
            / 2,
        stage == layout.outputStage(software) ? words : 0,
        cluster.processor() ? OTHERS_OF_PROCESSOR : OTHERS,
        Math.min(layout.gpus(), cluster.gpusPerNode())
            * Offload.hostBytes(
                weights / (zero > 0 ? copies : 1) + experts / (zero > 0 ? expertCopies : 1),
                layout.kept()));
  }

  /** Returns the activation bytes of one layer for one micro-batch. */
  private static double layer(TransformerSpec model, Layout layout, ProgramTraits software) {
    double stream =
        (double) layout.microBatch() * model.sequence() * model.hidden() / layout.context();
    if (layout.recompute() == Recompute.ALL) {
      return 2 * stream / (layout.sequenceParallel() ? layout.tensor() : 1);
    }
    if (software.fusedAttention() && software.framework() != Framework.MEASURED) {
      return stream / model.hidden() * fusedToken(model, layout, software);
    }
    double wide = model.activeFeedForward() / model.hidden();
    double whole = 10.0 / (layout.sequenceParallel() ? layout.tensor() : 1);
    double inside = (8 + (model.gated() ? 8 : 4) * wide) / layout.tensor();
    boolean scores = layout.recompute() == Recompute.NOTHING && !software.fusedAttention();
    double perScore = 5.0 * model.heads() * model.sequence() / model.hidden() / layout.tensor();
    return stream * (whole + inside + (scores ? perScore : 0));
  }

  /**
   * Returns the activation bytes of one token in a layer with fused attention and without dropout.
   * Megatron's gated activation keeps only its inputs. Selective recomputation does the same, and
   * also drops the norms' outputs and what latent attention widens.
   */
  private static double fusedToken(TransformerSpec model, Layout layout, ProgramTraits software) {
    boolean selective = layout.recompute() == Recompute.SCORES;
    double inputBytes = software.recipe().fp8() && software.tuned() ? 1 : 2;
    double stream = 2 * (2 + (selective ? 0 : inputBytes)) * model.hidden();
    double attention = 2.0 * model.heads() * model.valueWidth();
    if (!selective || model.valueWidth() >= model.headWidth()) {
      attention += 2.0 * (model.heads() + model.keyHeads()) * model.headWidth();
      attention += 2.0 * model.keyHeads() * model.valueWidth();
    }
    double routed = inputBytes * model.active() * model.hidden() * model.expertLayers();
    boolean lean = !model.gated() || selective || software.tuned();
    double inside =
        attention + routed / model.layers() + (lean ? 4 : 8) * model.activeFeedForward();
    return stream / (layout.sequenceParallel() ? layout.tensor() : 1) + inside / layout.tensor();
  }
}
