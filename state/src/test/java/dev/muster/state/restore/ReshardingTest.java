package dev.muster.state.restore;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.collectives.DType;
import dev.muster.protocol.topology.Axis;
import dev.muster.protocol.topology.Topology;
import dev.muster.state.restore.ModelState.Tensor;
import dev.muster.state.storage.Box;
import dev.muster.state.storage.Box.Side;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * A small decoder saved under one layout of tensor, pipeline, data and expert parallelism, and
 * loaded under another: each rank has every byte of its parts.
 */
@Tag("slow")
@Tag("gate")
class ReshardingTest {
  private static final int LAYERS = 8;
  private static final long WIDTH = 16;
  private static final int EXPERTS = 8;

  private final Sources sources;

  ReshardingTest(@TempDir Path folder) {
    this.sources = new Sources(folder);
  }

  /**
   * How a tensor is cut.
   *
   * @param stage its stage in a pipeline with one stage per layer
   * @param dimension the dimension that is cut; -1: every rank of the stage has all of it
   * @param along the axis that cuts it
   */
  private record Weight(Tensor tensor, int stage, int dimension, String along) {
    /** Returns the moments, which ZeRO-1 shards among the ranks that share the weight. */
    private Tensor moments() {
      return new Tensor("adamw.m/" + tensor.name(), DType.FLOAT32, tensor.shape());
    }
  }

  private static Weight weight(String name, int stage, int dimension, String along, Long... shape) {
    return new Weight(new Tensor(name, DType.BFLOAT16, List.of(shape)), stage, dimension, along);
  }

  private static List<Weight> model(long vocabulary) {
    var model = new ArrayList<Weight>();
    model.add(weight("embedding", 0, 0, "tp", vocabulary, WIDTH));
    for (int layer = 0; layer < LAYERS; layer++) {
      var name = "layers." + layer;
      model.add(weight(name + ".norm", layer, -1, "tp", WIDTH));
      model.add(weight(name + ".qkv", layer, 0, "tp", 3 * WIDTH, WIDTH));
      model.add(weight(name + ".out", layer, 1, "tp", WIDTH, WIDTH));
      model.add(weight(name + ".experts", layer, 0, "ep", (long) EXPERTS, WIDTH, 5L));
    }
    model.add(weight("head", LAYERS - 1, 0, "tp", vocabulary, WIDTH));
    return model;
  }

  private static Box cut(Box box, int dimension, int part, int parts) {
    var sides = new ArrayList<>(box.sides());
    long from = box.side(dimension).from();
    long length = box.side(dimension).to() - from;
    sides.set(
        dimension, new Side(from + length * part / parts, from + length * (part + 1) / parts));
    return new Box(sides);
  }

  /** Returns a rank's tensors; other ranks hold the layers of other stages. */
  private static List<NamedTensor> held(
      List<Weight> model,
      Topology layout,
      int rank,
      Function<Tensor, Function<Box, NamedTensor>> as) {
    var held = new ArrayList<NamedTensor>();
    for (var weight : model) {
      if (weight.stage() * layout.size("pp") / LAYERS != layout.coordinate(rank, "pp")) {
        continue;
      }
      var box = Box.whole(weight.tensor().shape());
      if (weight.dimension() >= 0) {
        int part = layout.coordinate(rank, weight.along());
        box = cut(box, weight.dimension(), part, layout.size(weight.along()));
      }
      held.add(as.apply(weight.tensor()).apply(box));
      var own = cut(box, 0, layout.coordinate(rank, "dp"), layout.size("dp"));
      held.add(as.apply(weight.moments()).apply(own));
    }
    return held;
  }

  /** Such as {@code tp2 pp4}, fastest first. */
  private static Topology layout(String text) {
    var axes = new ArrayList<Axis>();
    for (String word : text.split(" ")) {
      axes.add(new Axis(word.substring(0, 2), Integer.parseInt(word.substring(2))));
    }
    for (String name : List.of("tp", "pp", "dp", "ep")) {
      if (axes.stream().noneMatch(axis -> axis.name().equals(name))) {
        axes.add(new Axis(name, 1));
      }
    }
    return Topology.fastestFirst(axes);
  }

  private static List<List<NamedTensor>> ranks(
      List<Weight> model, Topology layout, Function<Tensor, Function<Box, NamedTensor>> as) {
    return IntStream.range(0, layout.ranks())
        .mapToObj(rank -> held(model, layout, rank, as))
        .toList();
  }

  @ParameterizedTest
  @CsvSource({
    "tp2 pp4, tp4 pp2, 128",
    "tp1 pp8, tp8 pp1, 17",
    "tp8 pp1, tp1 pp8, 127",
    "tp2 pp1, pp8 tp1, 31123",
    "tp1 pp1, pp2 tp2, 127",
    "tp1 pp1, tp2 pp4, 17",
    "tp2 pp4, pp4 tp2, 128",
    "pp4 tp2, tp2 pp4, 31123",
    "dp4, dp2, 127",
    "dp2, dp4, 127",
    "tp2 dp4, dp2 tp2 pp2, 17",
    "ep8, ep4, 17",
    "ep4, ep2, 17",
    "ep2 dp2, ep1, 17",
    "ep8, dp2 ep4 tp2, 17"
  })
  void givenOneLayout_whenLoadedUnderAnother_thenEachTensorHasItsBytes(
      String from, String to, long vocabulary) throws IOException {
    var model = model(vocabulary);
    var tensors = new ArrayList<Tensor>();
    model.forEach(weight -> tensors.addAll(List.of(weight.tensor(), weight.moments())));
    var saved = ranks(model, layout(from), tensor -> tensor::full);
    for (boolean inMemory : List.of(true, false)) {
      try (var source = sources.of(saved, inMemory, "")) {
        for (var rank : ranks(model, layout(to), tensor -> tensor::at)) {
          assertThat(Restore.load(source, rank).damaged()).isEmpty();
          ModelState.assertFull(tensors, rank, from + " to " + to);
        }
      }
    }
  }
}
