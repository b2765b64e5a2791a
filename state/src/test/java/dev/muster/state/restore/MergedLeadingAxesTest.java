package dev.muster.state.restore;

import dev.muster.collectives.DType;
import dev.muster.state.restore.ModelState.Cut;
import dev.muster.state.restore.ModelState.Tensor;
import dev.muster.state.storage.Box;
import dev.muster.state.storage.Box.Side;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Some trainers store a matrix as three planes and shard each plane; other trainers store one
 * matrix.
 */
class MergedLeadingAxesTest {
  private static final Tensor TOGETHER = new Tensor("qkv", DType.FLOAT32, List.of(18L, 5L));
  private static final Tensor APART = new Tensor("qkv", DType.FLOAT32, List.of(3L, 6L, 5L));

  private final Sources sources;

  MergedLeadingAxesTest(@TempDir Path folder) {
    this.sources = new Sources(folder);
  }

  private static Cut along(int dimension) {
    return (tensor, ranks) -> {
      var boxes = new ArrayList<Box>();
      for (int rank = 0; rank < ranks; rank++) {
        var sides = new ArrayList<>(Box.whole(tensor.shape()).sides());
        long all = sides.get(dimension).to();
        sides.set(dimension, new Side(all * rank / ranks, all * (rank + 1) / ranks));
        boxes.add(new Box(sides));
      }
      return boxes;
    };
  }

  @ParameterizedTest
  @CsvSource({"4,1", "4,2", "4,3", "1,2", "1,1"})
  void givenOneShape_whenLoadedInTheOther_thenEachRankHasItsBytes(int together, int apart)
      throws IOException {
    for (boolean inMemory : List.of(true, false)) {
      var rows = ModelState.full(List.of(TOGETHER), together, along(0));
      try (var source = sources.of(rows, inMemory, "together")) {
        for (var rank : ModelState.empty(List.of(APART), apart, along(1))) {
          Restore.load(source, rank);
          ModelState.assertFull(List.of(APART), rank, "in planes");
        }
      }
      var planes = ModelState.full(List.of(APART), apart, along(1));
      try (var source = sources.of(planes, inMemory, "apart")) {
        for (var rank : ModelState.empty(List.of(TOGETHER), together, along(0))) {
          Restore.load(source, rank);
          ModelState.assertFull(List.of(TOGETHER), rank, "together");
        }
      }
    }
  }
}
