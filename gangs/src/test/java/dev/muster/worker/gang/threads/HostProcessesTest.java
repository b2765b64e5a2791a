package dev.muster.worker.gang.threads;

import static dev.muster.worker.gang.threads.IslandsTest.sum;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.worker.gang.Program;
import dev.muster.worker.gang.Program.Stage;
import java.io.IOException;
import java.io.Serializable;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The same islands with a process for each host. */
@Timeout(120)
@Tag("slow")
class HostProcessesTest {
  private static final Program ALL = new Program("all", List.of(new Stage("s", "a", 4)));
  private static Islands islands;

  @BeforeAll
  static void start() {
    var sizes = Map.of("a", new Islands.Size(2, 2), "b", new Islands.Size(2, 1));
    islands = new Islands(sizes, Hosts.PROCESSES);
  }

  @AfterAll
  static void end() {
    islands.close();
  }

  record Part(int rank, long pid, float sum) implements Serializable {}

  @Test
  void givenTwoStages_whenTheirDevicesAreInTwoProcesses_thenEachGetsWhatTheOneBeforeComputed() {
    var program =
        new Program(
            "two stages",
            List.of(new Stage("first", "a", 4), new Stage("second", "a", 1, "first")));
    var result =
        islands
            .client("chain", 1)
            .run(
                program,
                shard ->
                    shard.stage().equals("first")
                        ? new Part(
                            shard.rank(), ProcessHandle.current().pid(), sum(shard, shard.rank()))
                        : shard.input("first"))
            .join();
    var parts = ((List<?>) result.get("second").getFirst()).stream().map(Part.class::cast).toList();
    assertThat(parts).extracting(Part::rank).containsExactly(0, 1, 2, 3);
    assertThat(parts).extracting(Part::sum).containsOnly(6f);
    assertThat(parts.stream().map(Part::pid).distinct())
        .hasSize(2)
        .doesNotContain(ProcessHandle.current().pid());
  }

  @Test
  void givenTwoClients_whenTheirGangsMeetOnAllDevices_thenEachGetsItsOwnResults() {
    var clients = List.of(islands.client("1", 1), islands.client("2", 2));
    var results = new ArrayList<CompletableFuture<Map<String, List<Object>>>>();
    for (int round = 0; round < 10; round++) {
      int value = round;
      results.add(clients.get(0).run(ALL, shard -> sum(shard, value)));
      results.add(clients.get(1).run(ALL, shard -> sum(shard, 100 + value)));
    }
    for (int i = 0; i < results.size(); i++) {
      float expected = 4f * (i / 2 + i % 2 * 100);
      assertThat(results.get(i).join().get("s")).containsOnly(expected).hasSize(4);
    }
  }

  @Test
  void givenLargeValues_whenTheyTravel_thenTheyAreWhole() {
    var program =
        new Program("large", List.of(new Stage("x", "a", 2), new Stage("y", "a", 3, "x")));
    var numbers = IntStream.range(0, 100_000).toArray();
    var result =
        islands
            .client("large", 1)
            .run(program, shard -> shard.stage().equals("x") ? numbers : shard.input("x").get(1));
    assertThat(result.join().get("y")).hasSize(3).containsOnly(numbers);
  }

  @Test
  void givenWhatCannotTravel_whenGivenOrReturned_thenTheClientIsToldWhat() {
    var client = islands.client("thread", 1);
    var thread = Thread.currentThread();
    assertThatThrownBy(() -> client.run(ALL, shard -> thread.getName()))
        .isInstanceOf(IllegalArgumentException.class)
        .hasMessageContaining("java.lang.Thread cannot travel to another process");
    assertThatThrownBy(client.run(ALL, shard -> Thread.currentThread())::join)
        .hasMessageContaining("java.lang.Thread cannot travel to another process");
  }

  @Test
  void givenAStageThatFails_whenItsDevicesExchange_thenItsClientIsToldWhyAndTheNextOneRuns() {
    IslandsTest.failsAndGoesOn(islands.client("fails", 1));
  }

  @Test
  void givenAHostThatIsKilled_whenItsDevicesExchange_thenItsProgramEndsAndOthersGoOn(
      @TempDir Path folder) throws IOException {
    var both = new Program("both", List.of(new Stage("s", "b", 2)));
    var one = new Program("one", List.of(new Stage("s", "b", 1)));
    var elsewhere = new Program("elsewhere", List.of(new Stage("s", "a", 1)));
    var address = UnixDomainSocketAddress.of(folder.resolve("gate"));
    var client = islands.client("of the lost", 1);
    try (var gate = ServerSocketChannel.open(StandardProtocolFamily.UNIX).bind(address)) {
      var path = address.toString();
      var other = islands.client("other", 1).run(elsewhere, shard -> passed(path));
      try (var computing = gate.accept()) {
        assertThatThrownBy(client.run(both, HostProcessesTest::exchangeUntilKilled)::join)
            .hasMessageContaining("host 1 of island b is lost; the island has 1 devices left");
        assertThat(other).isNotDone();
      }
      assertThat(other.join().get("s")).containsExactly("passed");
    }
    assertThat(client.run(one, shard -> sum(shard, 3)).join().get("s")).containsExactly(3f);
    assertThatThrownBy(client.run(both, shard -> 0)::join)
        .hasMessageContaining("island b has only 1 devices");
  }

  /** Until the test lets it. */
  private static String passed(String gate) throws IOException {
    try (var channel = SocketChannel.open(UnixDomainSocketAddress.of(gate))) {
      channel.read(ByteBuffer.allocate(1));
      return "passed";
    }
  }

  private static Object exchangeUntilKilled(Shard shard) throws IOException {
    sum(shard, 1);
    if (shard.rank() == 1) {
      new ProcessBuilder("kill", "-9", "" + ProcessHandle.current().pid()).start();
    }
    while (true) {
      sum(shard, 1);
    }
  }
}
