package dev.muster.worker.runtime;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.collectives.Communicator;
import dev.muster.collectives.DType;
import dev.muster.collectives.Groups;
import dev.muster.collectives.local.LocalGroups;
import dev.muster.worker.NamedTensor;
import java.lang.foreign.Arena;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import org.junit.jupiter.api.Test;

/** Two copies of a state in two parts, and more of it than one chunk carries. */
class ShardReplicasTest {
  private static final int WORLD = 4;
  private static final int ELEMENTS = 700_000;

  /** What a rank says after it has asked the others for its part. */
  private static String ask(Communicator ranks, Set<Integer> without) {
    int part = ranks.rank() % 2;
    boolean holds = !without.contains(ranks.rank());
    try (ranks;
        var arena = Arena.ofConfined()) {
      var memory = arena.allocate(JAVA_FLOAT, ELEMENTS);
      for (int at = 0; holds && at < ELEMENTS; at++) {
        memory.setAtIndex(JAVA_FLOAT, at, part * ELEMENTS + at);
      }
      long[][] box = {{(long) part * ELEMENTS, (part + 1L) * ELEMENTS}};
      var state =
          List.of(new NamedTensor("w", DType.FLOAT32, new long[] {2L * ELEMENTS}, box, memory));
      var steps = new ArrayList<Long>();
      var parts = ShardReplicas.of(ranks, state, holds);
      assertThat(parts.numbers()).containsExactly(0, 1, 0, 1);
      assertThat(parts.anyTwice()).isTrue();
      try {
        parts.complete(7, steps::add);
      } catch (UnreadableStateException e) {
        return e.getMessage() + " " + steps;
      }
      for (int at = 0; at < ELEMENTS; at++) {
        assertThat(memory.getAtIndex(JAVA_FLOAT, at)).isEqualTo(part * ELEMENTS + at);
      }
      return steps.toString();
    }
  }

  private static List<String> ask(Set<Integer> without) throws Exception {
    var groups = new LocalGroups();
    var spec = new Groups.Spec(Path.of("memory"), "dp", 1, WORLD, 0, 1 << 20);
    try (var threads = Executors.newFixedThreadPool(WORLD)) {
      var ranks = new ArrayList<Callable<String>>();
      for (int rank = 0; rank < WORLD; rank++) {
        int own = rank;
        ranks.add(() -> ask(groups.join(spec, own), without));
      }
      var told = new ArrayList<String>();
      for (var rank : threads.invokeAll(ranks)) {
        told.add(rank.get());
      }
      return told;
    }
  }

  @Test
  void givenOneHolderOfEachPart_whenTheOthersAsk_thenTheyGetTheirOwn() throws Exception {
    assertThat(ask(Set.of(0, 3))).containsExactly("[-1, 7]", "[]", "[]", "[-1, 7]");
  }

  @Test
  void givenAPartThatNobodyHolds_whenAsked_thenAllRanksSaySoAndNothingIsOverwritten()
      throws Exception {
    assertThat(ask(Set.of(1, 3)))
        .containsOnly("no surviving rank has the shard of rank 1: step=7 []");
  }
}
