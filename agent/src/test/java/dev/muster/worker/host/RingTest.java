package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.state.restore.Wanted;
import dev.muster.state.storage.Box;
import dev.muster.state.storage.Box.Side;
import dev.muster.state.storage.BoxCopy;
import dev.muster.state.storage.ElementType;
import dev.muster.state.storage.Sink;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(60)
class RingTest {
  private static final int BLOCK_BYTES = 1 << 20;

  @TempDir Path folder;

  private static Box box(List<Long> shape, Random random) {
    return new Box(
        shape.stream()
            .map(side -> {
              long from = random.nextBoolean() ? 0 : random.nextLong(side);
              return new Side(from, random.nextBoolean() ? side : random.nextLong(from, side) + 1);
            })
            .toList());
  }

  /** Returns the number of parcels that the box has taken. */
  private int requireCopied(List<Long> shape, Box saved, Box wanted, int blockBytes)
      throws IOException {
    var source = new byte[(int) saved.elements() * 2];
    new Random(1).nextBytes(source);
    var expected = new byte[(int) wanted.elements() * 2];
    BoxCopy.copy(MemorySegment.ofArray(source), saved, MemorySegment.ofArray(expected), wanted, 2);
    try (var rank = new ReceivingRank(folder).serving();
        var ring =
            new Ring(rank.socket, List.of(new Wanted("w", ElementType.I16, shape, wanted)))) {
      Sink sink = ring.offer(folder.resolve("slots")).getFirst().sink();
      IntStream.range(0, Math.ceilDiv(source.length, blockBytes))
          .parallel()
          .forEach(number -> {
            int at = number * blockBytes;
            var block =
                MemorySegment.ofArray(source).asSlice(at, Math.min(blockBytes, source.length - at));
            BoxCopy.copyBlock(block, at, saved, sink, wanted, 2);
          });
      ring.drain();
      assertThat(rank.tensors.getFirst()).as("%s of %s", wanted, saved).isEqualTo(expected);
      assertThat(folder.resolve("slots")).doesNotExist();
      return rank.parcels;
    }
  }

  @Test
  void givenAnyTwoBoxes_whenBlocksArriveInAnyOrder_thenTheRankHasWhatACopyInMemoryGives()
      throws IOException {
    for (int seed = 0; seed < 300; seed++) {
      var random = new Random(seed);
      var shape = random.longs(random.nextInt(5), 1, 7).boxed().toList();
      requireCopied(shape, box(shape, random), box(shape, random), random.nextInt(1, 200));
    }
  }

  @Test
  void givenATensorInColumns_whenItIsCutOrJoined_thenABlockTakesThreeParcelsAtMost()
      throws IOException {
    var shape = List.of(4000L, 1000L);
    var columns = new Box(List.of(new Side(0, 4000), new Side(100, 600)));
    assertThat(requireCopied(shape, columns, Box.whole(shape), BLOCK_BYTES)).isBetween(4, 12);
    assertThat(requireCopied(shape, Box.whole(shape), columns, BLOCK_BYTES)).isEqualTo(8);
  }

  @Test
  void givenARankThatHasGone_whenItIsOfferedAState_thenTheStateIsNotBlamed() throws IOException {
    var tensors = List.of(Wanted.whole("w", ElementType.U8, List.of(3L)));
    try (var rank = new ReceivingRank(folder);
        var ring = new Ring(rank.socket, tensors)) {
      rank.accept().close();
      assertThatThrownBy(() -> ring.offer(folder.resolve("slots")))
          .isInstanceOf(UncheckedIOException.class);
      assertThat(folder.resolve("slots")).doesNotExist();
    }
  }
}
