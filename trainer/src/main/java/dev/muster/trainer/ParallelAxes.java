package dev.muster.trainer;

import dev.muster.protocol.topology.Mesh;
import dev.muster.protocol.topology.ModelDimensions;
import dev.muster.protocol.topology.Topology;
import dev.muster.trainer.optimizer.ReplicaIndex;
import java.util.List;
import java.util.function.Predicate;

/**
 * What the axes of a layout mean to the shipped GPT.
 *
 * @param named whether the job names the layout; otherwise each rank has samples of its own
 */
record ParallelAxes(Mesh mesh, boolean named) {
  private static final Predicate<String> MODEL =
      axis -> ModelDimensions.cutsMatrices(axis) || ModelDimensions.cutsLayers(axis);

  private static final Predicate<String> SAMPLES = MODEL.or(ModelDimensions::cutsWindows);

  /** Without a layout. */
  static final ParallelAxes PLAIN = new ParallelAxes(Mesh.parse("dp"), false);

  /** The ranks that share each matrix. */
  List<String> matrix() {
    return of(ModelDimensions::cutsMatrices);
  }

  /** The ranks that the samples go through, first to last. */
  List<String> layers() {
    return of(ModelDimensions::cutsLayers);
  }

  /** The ranks that share each window. */
  List<String> window() {
    return of(ModelDimensions::cutsWindows);
  }

  /** The ranks that share the experts of a layer. */
  List<String> experts() {
    return of(ModelDimensions::cutsExperts);
  }

  /** The ranks that compute the same samples. */
  List<String> samples() {
    return of(SAMPLES);
  }

  /** The ranks that compute with the same parameters, but for experts. */
  List<String> same() {
    return of(MODEL.negate());
  }

  /** The ranks that compute with the same experts. */
  List<String> sameExperts() {
    return of(MODEL.or(ModelDimensions::cutsExperts).negate());
  }

  private List<String> of(Predicate<String> kind) {
    return mesh.of(mesh.unit()).axes().reversed().stream()
        .map(axis -> axis.name())
        .filter(axis -> kind.test(mesh.knows(axis) ? axis : "dp"))
        .toList();
  }

  /**
   * A layout with so many ranks.
   *
   * @param worldSize one that it does not have is that of a rehearsal
   */
  private Topology layout(int worldSize) {
    return real(worldSize) ? mesh.of(worldSize) : mesh.of(mesh.unit());
  }

  private boolean real(int worldSize) {
    return worldSize % mesh.unit() == 0 && (mesh.elastic() || worldSize == mesh.unit());
  }

  /**
   * Returns the coordinates of a rank; in a rehearsal, those of rank 0.
   *
   * @param chunks in which a stage has its layers
   */
  RankCoordinates seat(int rank, int worldSize, int chunks, boolean sequenceParallel) {
    var layout = layout(worldSize);
    int own = real(worldSize) ? rank : 0;
    return new RankCoordinates(
        ShardIndex.along(layout, own, matrix()),
        ShardIndex.along(layout, own, layers()),
        ShardIndex.along(layout, own, window()),
        ShardIndex.along(layout, own, experts()),
        chunks,
        sequenceParallel);
  }

  /** Which one a rank's copy of the model is of those that compute other samples. */
  ShardIndex copy(int rank, int worldSize) {
    return ShardIndex.along(layout(worldSize), real(worldSize) ? rank : 0, of(SAMPLES.negate()));
  }

  /** Returns a rank's place among the replicas of its parameters, and of its experts. */
  ReplicaIndex copies(int rank, int worldSize) {
    var layout = layout(worldSize);
    int own = real(worldSize) ? rank : 0;
    return new ReplicaIndex(
        ShardIndex.along(layout, own, same()), ShardIndex.along(layout, own, sameExperts()));
  }
}
