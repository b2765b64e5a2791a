package dev.muster.worker.gang.threads;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.collectives.Buffer;
import dev.muster.worker.gang.Program;
import dev.muster.worker.gang.Program.Stage;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Programs on real actors and threads. A test that hangs is one of gangs that wait in a circle. */
@Timeout(120)
@Tag("slow")
class IslandsTest {
  private static final Map<String, Islands.Size> TWO =
      Map.of("a", new Islands.Size(2, 2), "b", new Islands.Size(1, 3));

  /** The sum of what each device of the gang brings. */
  static float sum(Shard shard, float value) {
    var memory = shard.group().allocate(Float.BYTES);
    memory.set(JAVA_FLOAT, 0, value);
    shard.group().allReduce(Buffer.float32(memory));
    return memory.get(JAVA_FLOAT, 0);
  }

  @Test
  void givenStagesOnTwoIslands_whenRun_thenEachGetsWhatTheOneBeforeComputed() {
    var program =
        new Program(
            "chain", List.of(new Stage("first", "a", 4), new Stage("second", "b", 2, "first")));
    try (var islands = new Islands(TWO)) {
      var result =
          islands
              .client("me", 1)
              .run(
                  program,
                  shard ->
                      shard.stage().equals("first")
                          ? sum(shard, shard.rank())
                          : (float) shard.input("first").get(shard.rank()) + shard.rank())
              .join();
      assertThat(result).isEqualTo(Map.of("second", List.of(6f, 7f)));
    }
  }

  @Test
  void givenClientsWhoseGangsMeetOnAllDevices_whenTheyExchange_thenNoneWaitsForEver() {
    var there = new Program("there", List.of(new Stage("x", "a", 3), new Stage("y", "b", 3, "x")));
    var back = new Program("back", List.of(new Stage("x", "b", 2), new Stage("y", "a", 4, "x")));
    var pairs = new Program("pairs", List.of(new Stage("x", "a", 2)));
    try (var islands = new Islands(TWO)) {
      var clients = List.of(islands.client("1", 1), islands.client("2", 3), islands.client("3", 2));
      var results = new ArrayList<CompletableFuture<Map<String, List<Object>>>>();
      for (int round = 0; round < 200; round++) {
        results.add(clients.get(0).run(there, shard -> sum(shard, 1)));
        results.add(clients.get(1).run(back, shard -> sum(shard, 1)));
        results.add(clients.get(2).run(pairs, shard -> sum(shard, 1)));
      }
      for (int i = 0; i < results.size(); i++) {
        var devices = List.of(3, 4, 2).get(i % 3);
        var expected = java.util.Collections.nCopies(devices, (Object) (float) devices);
        assertThat(results.get(i).join().values()).containsExactly(expected);
      }
    }
  }

  @Test
  void givenAStageThatFails_whenItsDevicesExchange_thenItsClientIsToldWhyAndTheNextOneRuns() {
    try (var islands = new Islands(TWO)) {
      failsAndGoesOn(islands.client("me", 1));
    }
  }

  /** On all devices of an island of two hosts with two each. */
  static void failsAndGoesOn(Islands.Client client) {
    var program = new Program("p", List.of(new Stage("s", "a", 4)));
    var failed =
        client.run(
            program,
            shard -> {
              if (shard.rank() == 2) {
                throw new IllegalStateException("no such word");
              }
              return sum(shard, 1);
            });
    assertThatThrownBy(failed::join)
        .hasCauseInstanceOf(ProgramLostException.class)
        .hasMessageContaining("stage s failed on host 1 of island a")
        .hasMessageContaining("no such word");
    assertThat(client.run(program, shard -> sum(shard, 2)).join().get("s")).containsOnly(8f);
  }

  @Test
  void givenAHostThatIsLost_whenAGangComputesThere_thenItEndsAndOthersGoOn() throws Exception {
    var whole = new Program("whole", List.of(new Stage("s", "a", 4)));
    var half = new Program("half", List.of(new Stage("s", "a", 2)));
    var computing = new CountDownLatch(4);
    try (var islands = new Islands(TWO)) {
      var client = islands.client("me", 1);
      var lost =
          client.run(
              whole,
              shard -> {
                computing.countDown();
                return shard.rank() == 3 ? waitForEver() : sum(shard, 1);
              });
      computing.await();
      islands.lose("a", 1);
      assertThatThrownBy(lost::join)
          .hasMessageContaining("host 1 of island a is lost; the island has 2 devices left");
      assertThat(client.run(half, shard -> sum(shard, 1)).join().get("s")).containsOnly(2f);
      assertThatThrownBy(client.run(whole, shard -> 0)::join)
          .hasMessageContaining("island a has only 2 devices");
    }
  }

  /** Ends with the thread of its device. */
  private static Object waitForEver() throws InterruptedException {
    new CountDownLatch(1).await();
    return null;
  }

  @Test
  void givenAProgramThatNoIslandHasRoomFor_whenGiven_thenItIsRefused() {
    try (var islands = new Islands(TWO)) {
      var client = islands.client("me", 1);
      var large = new Program("p", List.of(new Stage("s", "a", 5)));
      var nowhere = new Program("p", List.of(new Stage("s", "c", 1)));
      assertThatThrownBy(() -> client.run(large, shard -> 0)).hasMessageContaining("devices=5");
      assertThatThrownBy(() -> client.run(nowhere, shard -> 0)).hasMessageContaining("island=c");
      assertThatThrownBy(() -> islands.client("me", 1)).hasMessageContaining("a new name");
    }
  }
}
