package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.protocol.run.RunFolder;
import dev.muster.worker.gang.Program;
import dev.muster.worker.gang.threads.Controller;
import dev.muster.worker.gang.threads.Islands;
import dev.muster.worker.gang.threads.ProgramLostException;
import dev.muster.worker.gang.threads.Shard;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Gangs on two real agents of this machine, whose devices are their workers. */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
@Tag("gate")
class AgentGangsTest {
  private static final Program TWO_STAGES =
      new Program(
          "two",
          List.of(new Program.Stage("make", "a", 2), new Program.Stage("use", "a", 2, "make")));

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  /** Each rank passes a large value to the other, through the controller's work and back. */
  private static Object swap(Shard shard, long[] large) {
    shard.group().barrier();
    return shard.stage().equals("make")
        ? Arrays.stream(large).map(each -> each + shard.rank()).toArray()
        : shard.input("make").get(1 - shard.rank());
  }

  private static void assertSwaps(Islands.Client client) {
    var large = new long[100_000];
    Arrays.setAll(large, at -> at);
    var swapped = client.run(TWO_STAGES, shard -> swap(shard, large)).join().get("use");
    assertThat((long[]) swapped.get(1)).isEqualTo(large);
    assertThat((long[]) swapped.get(0)).startsWith(1, 2).endsWith(100_000);
  }

  private static Object failsOnRankOne(Shard shard) {
    if (shard.rank() == 1) {
      throw new IllegalStateException("planted");
    }
    return shard.group().barrier().isDone();
  }

  @Test
  void givenTwoAgents_whenAStageFailsAndADeviceDies_thenLaterProgramsRun() throws Exception {
    var folder = muster.directory().resolve(ProcessTable.unique("gangs"));
    var controller = Controller.listen(folder, new InetSocketAddress("127.0.0.1", 0));
    var agents = new ArrayList<MusterProcess>();
    for (var node : List.of("x", "y")) {
      var own = new RunFolder(muster.directory().resolve(node).resolve(folder.getFileName()));
      var flags = " --slots 1 --node %s --host %1$s --run-dir %s".formatted(node, own.root());
      var line = controller.joinCommand().substring("muster ".length()) + flags;
      agents.add(muster.command(own, line.split(" ")));
    }
    try (var islands = new Islands(Map.of("a", new Islands.Size(2, 1)), controller)) {
      var client = islands.client("one", 1);
      assertSwaps(client);

      assertThatThrownBy(() -> client.run(TWO_STAGES, AgentGangsTest::failsOnRankOne).join())
          .hasCauseInstanceOf(ProgramLostException.class)
          .hasMessageContaining("planted");
      assertSwaps(client);

      var before = pids(client);
      ProcessHandle.of((Long) before.getLast()).orElseThrow().destroyForcibly();
      Await.that(Await.LONG, () -> pids(client).size() == 2 && !pids(client).equals(before));
      assertThat(pids(client).getFirst()).isEqualTo(before.getFirst());
      assertSwaps(client);
    }
    assertThat(agents).allSatisfy(agent -> assertThat(agent.awaitExit()).isZero());
  }

  /** Returns none while a host is down. */
  private static List<Object> pids(Islands.Client client) {
    return client
        .run(TWO_STAGES, _ -> ProcessHandle.current().pid())
        .handle((result, _) -> result == null ? List.<Object>of() : result.get("use"))
        .join();
  }
}
