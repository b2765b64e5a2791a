package dev.muster.planner;

import dev.muster.planner.Offload.Kept;
import dev.muster.protocol.pipeline.Pipeline;

/**
 * How a training is cut.
 *
 * @param tensor ranks that share each matrix
 * @param stages the number of pipeline stages
 * @param data copies of the model that train side by side
 * @param microBatch sequences that a copy computes at once
 * @param chunks model chunks per stage; more than one: interleaved
 * @param recompute which activations are computed again in the backward pass
 * @param sequenceParallel whether what tensor parallelism leaves whole is cut along the sequence
 * @param zero what copies of the model share among themselves instead of each having it: 0 nothing,
 *     1 states of the optimizer, 2 gradients too, 3 weights too
 * @param context ranks that share each sequence
 * @param experts ranks that share the experts of a layer, each with whole ones; 1: experts are cut
 *     as all else
 * @param kept what lies in the memory of the hosts
 */
public record Layout(
    int tensor,
    int stages,
    int data,
    int microBatch,
    int chunks,
    Recompute recompute,
    boolean sequenceParallel,
    int zero,
    int context,
    int experts,
    Kept kept) {

  /** Which activations are computed again. */
  public enum Recompute {
    NOTHING,
    /** Attention scores, which take much memory and little work. */
    SCORES,
    /** All but the input of each layer. */
    ALL
  }

  /** Each rank has whole sequences and all experts. */
  public Layout(
      int tensor,
      int stages,
      int data,
      int microBatch,
      int chunks,
      Recompute recompute,
      boolean sequenceParallel,
      int zero) {
    this(
        tensor,
        stages,
        data,
        microBatch,
        chunks,
        recompute,
        sequenceParallel,
        zero,
        1,
        1,
        Kept.NOTHING);
  }

  /** Without interleaving, sequence parallelism or ZeRO. */
  public static Layout of(int tensor, int stages, int data, int microBatch, Recompute recompute) {
    return new Layout(tensor, stages, data, microBatch, 1, recompute, false, 0);
  }

  /** With so many chunks a stage. */
  public Layout interleaved(int parts) {
    return new Layout(
        tensor,
        stages,
        data,
        microBatch,
        parts,
        recompute,
        sequenceParallel,
        zero,
        context,
        experts,
        kept);
  }

  /** Returns this layout with another ZeRO stage and expert-parallel size. */
  public Layout with(int shared, int sharers) {
    return new Layout(
        tensor,
        stages,
        data,
        microBatch,
        chunks,
        recompute,
        sequenceParallel,
        shared,
        context,
        sharers,
        kept);
  }

  /** Returns this layout with another choice of what is offloaded to host memory. */
  public Layout with(Kept there) {
    return new Layout(
        tensor,
        stages,
        data,
        microBatch,
        chunks,
        recompute,
        sequenceParallel,
        zero,
        context,
        experts,
        there);
  }

  /** How many GPUs it takes. */
  public int gpus() {
    return tensor * context * stages * data;
  }

  /** Ranks that hold the same weights, but for experts. */
  public int copies() {
    return data * context;
  }

  /** Into how many parts the experts of a layer are cut. */
  public int expertParts() {
    return experts == 1 ? tensor : experts;
  }

  /** Ranks that hold the same experts. */
  public int expertCopies() {
    return tensor * copies() / expertParts();
  }

  /** Layers of the stage that has most. */
  public int layers(TransformerSpec model) {
    return Math.ceilDiv(model.layers(), stages);
  }

  /** Layers of one stage. */
  public int layers(TransformerSpec model, int stage) {
    return share(model.layers(), stage, stages);
  }

  /** What is left over goes to the first parts, as in the trainer. */
  static int share(int layers, int part, int parts) {
    return layers / parts + (part < layers % parts ? 1 : 0);
  }

  /** Returns the weights of the fullest rank, without those of routed experts. */
  double denseWeights(TransformerSpec model, ProgramTraits software) {
    double inLayers = layers(model) * (model.layerWeights() - model.expertWeights());
    return (inLayers + embeddings(model, software, 0) * model.embeddingWeights()) / tensor;
  }

  /** Returns the weights of the routed experts of the fullest rank. */
  double expertWeights(TransformerSpec model) {
    return (double) layers(model) * model.expertWeights() / expertParts();
  }

  /** Returns a rank's weights of one layer. */
  double layerWeights(TransformerSpec model) {
    double experts = model.expertWeights();
    return (model.layerWeights() - experts) / tensor + experts / expertParts();
  }

  /** The stage that predicts words. */
  int outputStage(ProgramTraits software) {
    return software.schedule().outputStage(pipeline(stages));
  }

  /** Matrices with a row for each word that a stage holds. */
  int embeddings(TransformerSpec model, ProgramTraits software, int stage) {
    int held = (stage == 0 ? 1 : 0) + (stage == outputStage(software) ? 1 : 0);
    return model.tied() ? Math.min(held, 1) : held;
  }

  Pipeline pipeline(int microBatches) {
    return new Pipeline(stages, chunks, microBatches);
  }

  /** Micro-batches of a copy in a step. */
  public int microBatches(int batch) {
    return batch / data / microBatch;
  }

  /** Such as {@code tp8 pp4 dp32, micro-batch 2}. */
  @Override
  public String toString() {
    var text =
        new StringBuilder(
            "tp%d pp%d dp%d, micro-batch %d".formatted(tensor, stages, data, microBatch));
    text.insert(text.indexOf(" pp"), context > 1 ? " cp" + context : "");
    text.insert(text.indexOf(","), experts > 1 ? " ep" + experts : "");
    text.append(chunks > 1 ? ", " + chunks + " chunks" : "");
    text.append(sequenceParallel ? ", sequence parallel" : "");
    text.append(zero > 0 ? ", ZeRO " + zero : "");
    text.append(
        switch (kept) {
          case NOTHING -> "";
          case OPTIMIZER -> ", optimizer offloaded";
          case OPTIMIZER_AND_WEIGHTS -> ", all states offloaded";
        });
    text.append(
        switch (recompute) {
          case NOTHING -> "";
          case SCORES -> ", scores recomputed";
          case ALL -> ", all recomputed";
        });
    return text.toString();
  }
}
