package dev.muster.state.restore;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.state.restore.ModelState.Cut;
import dev.muster.state.restore.ModelState.Tensor;
import dev.muster.state.storage.ElementType;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** States under one layout, restored under another, from memory and from storage. */
@Tag("slow")
class RestoreTest {
  private static final int SEEDS = Integer.getInteger("muster.restore.seeds", 30);
  private static final long FIRST_SEED = Long.getLong("muster.restore.seed", 1);

  private final Sources sources;

  RestoreTest(@TempDir Path folder) {
    this.sources = new Sources(folder);
  }

  private void assertRestores(
      List<Tensor> model, int from, Cut cut, int to, Cut otherCut, String what) throws IOException {
    var saved = ModelState.full(model, from, cut);
    for (boolean inMemory : List.of(true, false)) {
      try (var source = sources.of(saved, inMemory, what)) {
        for (var rank : ModelState.empty(model, to, otherCut)) {
          var loaded = Restore.load(source, rank);
          assertThat(loaded.damaged()).as(what).isEmpty();
          assertThat(loaded.step()).isEqualTo(9);
          ModelState.assertFull(model, rank, what + " inMemory=" + inMemory);
        }
      }
    }
  }

  @Test
  void givenEightRanks_whenRestoredUnderAnyWorldSize_thenEachBoxIsThatOfTheModel()
      throws IOException {
    for (int to : List.of(6, 3, 12, 8, 1)) {
      assertRestores(
          ModelState.MODEL, 8, ModelState::standard, to, ModelState::standard, "8to" + to);
    }
    assertRestores(ModelState.MODEL, 3, ModelState::standard, 8, ModelState::standard, "3to8");
  }

  @Test
  void givenAnyLayouts_whenRestored_thenEachBoxIsThatOfTheModel() throws IOException {
    for (long seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
      var random = new Random(seed);
      int from = 1 + random.nextInt(12);
      int to = 1 + random.nextInt(12);
      var model = ModelState.random(random);
      var cut = ModelState.anyhow(random);
      String what = "replay: -Dmuster.restore.seeds=1 -Dmuster.restore.seed=" + seed;
      assertRestores(model, from, cut, to, cut, what);
    }
  }

  @Test
  void givenReplicas_whenRestored_thenTheFirstSnapshotThatHasAllOfItIsRead() throws IOException {
    var model = ModelState.MODEL.stream().filter(t -> !t.name().contains("/")).toList();
    var saved = ModelState.full(model, 4, ModelState::standard);
    try (var source = sources.of(saved, true, "")) {
      var loaded = Restore.load(source, ModelState.empty(model, 1, ModelState::standard).get(0));
      assertThat(loaded.files()).singleElement().asString().endsWith("rank-0.snap");
      assertThat(loaded.bytes()).isEqualTo(17 * 8 + 105 + 8);
    }
  }

  @Test
  void givenOneOfManyFiles_whenItIsEnough_thenOnlyItIsRead() throws IOException {
    var model = ModelState.MODEL.subList(0, 2);
    var saved = ModelState.full(model, 8, ModelState::standard);
    try (var source = sources.of(saved, false, "")) {
      var loaded = Restore.load(source, ModelState.empty(model, 8, ModelState::standard).get(5));
      assertThat(loaded.files()).containsExactly("shard-5.g2.safetensors");
    }
  }

  private static NamedTensor pair(ElementType stored, ElementType like, byte fill) {
    var memory = Arena.ofAuto().allocate(2L * like.sizeBytes(), 8).fill(fill);
    long count = memory.byteSize() / stored.sizeBytes();
    return new NamedTensor(
        "pair of " + like,
        stored.computed(),
        new long[] {count},
        new long[][] {{0, count}},
        memory,
        true,
        stored);
  }

  private static List<NamedTensor> pairs(boolean asBytes, int fill) {
    return Stream.of(ElementType.values())
        .map(type -> pair(asBytes ? ElementType.U8 : type, type, (byte) fill))
        .toList();
  }

  /** Checkpoints have elements as bytes whose types were unknown when they were written. */
  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void givenElementsOfAnyType_whenRestored_thenTheyComeBack(boolean asBytes) throws IOException {
    for (boolean inMemory : List.of(true, false)) {
      var saved = List.of(pairs(asBytes, 1));
      try (var source = sources.of(saved, inMemory, "")) {
        var found = pairs(false, 0);
        Restore.load(source, found);
        assertThat(found)
            .allSatisfy(
                t -> assertThat(t.memory().toArray(ValueLayout.JAVA_BYTE)).containsOnly((byte) 1));
      }
    }
  }
}
