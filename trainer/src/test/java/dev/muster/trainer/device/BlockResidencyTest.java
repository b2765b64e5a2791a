package dev.muster.trainer.device;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.protocol.pipeline.Pipeline;
import dev.muster.protocol.pipeline.Schedule;
import dev.muster.protocol.pipeline.Task;
import dev.muster.trainer.device.BlockResidency.Use;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class BlockResidencyTest {
  /**
   * As it comes, with nothing but what {@link BlockResidency} says; returns how often a block came.
   */
  private static int played(int places, List<Use> order, int rounds) {
    var core = new BlockResidency(places);
    var held = new HashMap<Integer, Integer>(); // what really lies at a place
    int came = 0;
    for (int round = 0; round < rounds; round++) {
      core.follow(order);
      for (var use : order) {
        var seat = core.take(use.block());
        assertThat(seat.parameters()).isBetween(0, places - 1);
        if (seat.comes()) {
          came++;
          held.put(seat.parameters(), use.block());
        }
        assertThat(held).containsEntry(seat.parameters(), use.block());
        assertThat(seat.gradients() != BlockResidency.NONE).isEqualTo(use.back());
        if (use.back()) {
          assertThat(seat.gradients()).isBetween(0, places - 1).isNotEqualTo(seat.parameters());
          held.remove(seat.gradients());
        }
      }
    }
    return came;
  }

  /** The fewest with which any choice does, by trying all. */
  private static int fewest(int places, List<Use> order, int rounds) {
    Map<Set<Integer>, Integer> reached = Map.of(Set.of(), 0);
    for (int at = 0; at < order.size() * rounds; at++) {
      var use = order.get(at % order.size());
      var next = new HashMap<Set<Integer>, Integer>();
      reached.forEach((held, came) -> {
        var there = new TreeSet<>(held);
        int more = there.add(use.block()) ? 1 : 0;
        leave(there, use.block(), places - (use.back() ? 1 : 0), came + more, next);
      });
      reached = next;
    }
    return reached.values().stream().mapToInt(Integer::intValue).min().orElseThrow();
  }

  /** All ways to have at most so many left. */
  private static void leave(
      Set<Integer> held, int used, int most, int came, Map<Set<Integer>, Integer> found) {
    if (held.size() <= most) {
      found.merge(Set.copyOf(held), came, Math::min);
      return;
    }
    for (int block : held) {
      if (block != used) {
        var fewer = new HashSet<>(held);
        fewer.remove(block);
        leave(fewer, used, most, came, found);
      }
    }
  }

  /** The best choice of blocks that always stay, while the others come one at a time. */
  private static int fixed(int places, List<Use> order, int blocks) {
    int stay = places - 2; // one for those that come, one for gradients
    return IntStream.range(0, 1 << blocks)
        .filter(some -> Integer.bitCount(some) == stay)
        .map(some -> fixed(some, order))
        .min()
        .orElseThrow();
  }

  private static int fixed(int some, List<Use> order) {
    int came = Integer.bitCount(some);
    int passing = BlockResidency.NONE;
    for (var use : order) {
      if ((some >> use.block() & 1) == 0 && use.block() != passing) {
        passing = use.block();
        came++;
      }
    }
    return came;
  }

  /** What a stage of a pipeline uses, which has this many blocks in each chunk. */
  private static List<Use> passes(int blocks, Pipeline pipeline, int stage) {
    var order = new ArrayList<Use>();
    for (var task : Schedule.ONE_FORWARD_ONE_BACKWARD.tasks(pipeline).get(stage)) {
      for (int block = 0; block < blocks; block++) {
        if (task instanceof Task.Forward(int chunk, _)) {
          order.add(new Use(chunk * blocks + block, false));
        } else if (task instanceof Task.Backward(int chunk, _)) {
          order.add(new Use((chunk + 1) * blocks - 1 - block, true));
        }
      }
    }
    return order;
  }

  private static List<Use> passes(int blocks, int microBatches) {
    return passes(blocks, new Pipeline(1, 1, microBatches), 0);
  }

  @Test
  void givenAnyOrder_whenPlayed_thenNoChoiceBringsBlocksLessOften() {
    var random = new Random(1);
    for (int run = 0; run < 2000; run++) {
      int places = 2 + random.nextInt(4);
      int blocks = 1 + random.nextInt(6);
      var order = new ArrayList<Use>();
      for (int at = 1 + random.nextInt(12); at > 0; at--) {
        order.add(new Use(random.nextInt(blocks), random.nextBoolean()));
      }
      int rounds = 1 + random.nextInt(2);
      assertThat(played(places, order, rounds))
          .as("%d places, %d times %s", places, rounds, order)
          .isEqualTo(fewest(places, order, rounds));
    }
  }

  @Test
  void givenAPipeline_whenSomeBlocksWouldStayForGood_thenMoreWouldMove() {
    for (int places = 2; places <= 9; places++) {
      var plain = passes(8, 4);
      assertThat(played(places, plain, 1)).isEqualTo(fixed(places, plain, 8));
      var inTurn = passes(2, new Pipeline(4, 4, 16), 0);
      assertThat(played(places, inTurn, 1)).isLessThanOrEqualTo(fixed(places, inTurn, 8));
    }
    var inTurn = passes(2, new Pipeline(4, 4, 16), 0);
    assertThat(played(5, inTurn, 1)).isEqualTo(36);
    assertThat(fixed(5, inTurn, 8)).isEqualTo(116);
  }

  @Test
  void givenRoomForAll_whenUsedAgain_thenEachBlockComesOnceUntilItIsOutOfDate() {
    assertThat(played(5, passes(4, 3), 5)).isEqualTo(4);
    var places = new BlockResidency(3);
    places.follow(passes(2, 1));
    assertThat(places.take(0).comes()).isTrue();
    places.clear();
    places.follow(passes(2, 1));
    assertThat(places.take(0).comes()).isTrue();
  }

  @Test
  void givenAnotherBlockThanTheOrderSays_whenTaken_thenItRefuses() {
    var places = new BlockResidency(2);
    places.follow(passes(2, 1));
    assertThatThrownBy(() -> places.take(1)).isInstanceOf(IllegalStateException.class);
  }

  @Test
  void givenBytes_whenDivided_thenPlacesAreWhatIsLeftBesideTheEnds() {
    var room = new DeviceMemoryNeed(10, 100, 4);
    assertThat(room.places(room.least())).isEqualTo(2);
    assertThat(room.places(room.least() + 99)).isEqualTo(2);
    assertThat(room.places(room.most())).isEqualTo(5);
    assertThat(room.places(Long.MAX_VALUE)).isEqualTo(5);
  }
}
