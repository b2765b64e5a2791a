package dev.muster.trainer;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Communicator;
import dev.muster.collectives.ForwardingCommunicator;
import dev.muster.collectives.Groups;
import dev.muster.collectives.Operation;
import dev.muster.collectives.ReduceOp;
import dev.muster.collectives.Stream;
import dev.muster.collectives.Work;
import dev.muster.collectives.local.LocalGroups;
import java.lang.foreign.Arena;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What goes between ranks that hold parts, as Megatron-LM and DeepSpeed expect it of theirs. */
@Tag("slow")
@Tag("gate")
class PartExchangesTest {
  private static IntFunction<Communicator> ranks(String mesh, int worldSize, long bytes) {
    var groups = new LocalGroups();
    var spec = new Groups.Spec(Path.of("memory"), "dp", 1, worldSize, 0, bytes);
    return rank -> PartTrainingTest.laidOut(groups.join(spec, rank), mesh);
  }

  @Test
  void givenTwoCopiesOfFourRanks_whenThoseOfAMatrixSumAndGather_thenEachCopyKeepsToItself()
      throws Exception {
    var ranks = ranks("dp,tp=4", 8, 1 << 20);
    try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
      var all =
          IntStream.range(0, 8).<Callable<float[]>>mapToObj(r -> () -> exchanged(ranks.apply(r)));
      var found = threads.invokeAll(all.toList());
      for (int rank = 0; rank < 8; rank++) {
        assertThat(found.get(rank).get())
            .containsExactly(rank < 4 ? new float[] {6, 0, 1, 2, 3} : new float[] {22, 4, 5, 6, 7});
      }
    }
  }

  /** The sum of the ranks' numbers, then the numbers. */
  private static float[] exchanged(Communicator all) {
    try (all;
        var arena = Arena.ofShared()) {
      var found = arena.allocateFrom(JAVA_FLOAT, all.rank(), 0, 0, 0, 0);
      var own = Buffer.float32(found.asSlice(0, Float.BYTES));
      var matrix = all.sub("tp");
      matrix.allGather(own, Buffer.float32(found.asSlice(Float.BYTES)), Stream.NONE).await();
      matrix.allReduce(own, ReduceOp.SUM, Stream.NONE).await();
      return found.toArray(JAVA_FLOAT);
    }
  }

  @ParameterizedTest
  @CsvSource({"'dp,tp=2', 0", "'dp,ep=2', 4"})
  void givenALayerOfExperts_whenOneMoreStepIsMade_thenBytesTravelTwiceEachWayIfRanksShareThem(
      String mesh, int times) throws Exception {
    assertThat(travels(mesh, 2) - travels(mesh, 1)).isEqualTo(2 * times);
  }

  /** Returns the number of uneven all-to-all calls of both ranks together. */
  private static int travels(String mesh, int steps) throws Exception {
    var settings =
        PartTrainingTest.settings("mesh", mesh, "layers", "1", "experts", "4", "batch", "2");
    var ranks = ranks(mesh, 2, ReferenceTrainers.describe(settings).sharedBytesPerRank());
    var calls = new AtomicInteger();
    var threads = Executors.newVirtualThreadPerTaskExecutor();
    Training.run(threads, rank -> counted(ranks.apply(rank), calls), settings, 2, steps);
    return calls.get();
  }

  private static Communicator counted(Communicator group, AtomicInteger calls) {
    return new ForwardingCommunicator(group) {
      @Override
      public Communicator sub(String... axes) {
        return counted(inner.sub(axes), calls);
      }

      @Override
      public Work run(Operation operation, Stream stream) {
        if (operation instanceof Operation.AllToAllUneven) {
          calls.incrementAndGet();
        }
        return inner.run(operation, stream);
      }
    };
  }
}
