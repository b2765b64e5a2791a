package dev.muster.cli.process;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.NodeOutcome;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Masters and agents are stand-ins of one line of shell, and may be restarted once. */
@Timeout(60)
class ServiceTest {
  private static final NodeId NODE = new NodeId("n0");

  private final List<String> said = new ArrayList<>();
  private final Semaphore exits = new Semaphore(0);
  private RunFolder folder;

  @BeforeEach
  void create(@TempDir Path parent) throws IOException {
    folder = RunFolder.create(parent.resolve("r1"));
  }

  private static Service.Command shell(String line) {
    return () -> List.of("sh", "-c", line);
  }

  private AgentService agent(String line) throws IOException {
    return new AgentService(
        folder, NODE, shell(line), folder.agentLog(NODE), new RestartLimit(1), exits::release);
  }

  private void superviseToTheEnd(AgentService agent, boolean wanted) throws InterruptedException {
    while (!agent.gone()) {
      exits.acquire();
      agent.supervise(wanted, said::add);
    }
  }

  @Test
  void givenMasterThatDiesWhileStopping_thenItsSuccessorIsAskedToStopToo() throws Exception {
    var master =
        new MasterService(
            shell("head -n 1; exit 9"), folder.masterLog(), new RestartLimit(1), exits::release);
    master.stopRun(10);
    exits.acquire();
    assertThat(master.restart(said::add)).isTrue();
    exits.acquire();
    assertThat(master.restart(said::add)).isFalse();
    assertThat(folder.masterLog()).hasContent("stop 10\nstop 10");
    assertThat(said).hasSize(2).allMatch(line -> line.startsWith("the master died (exit value 9)"));
    assertThat(said.getLast()).contains("not restarting it; see " + folder.masterLog());
  }

  @Test
  void givenAgentThatKeepsDying_thenEachDeathIsReportedAndItIsGivenUp() throws Exception {
    superviseToTheEnd(agent("mkdir '%s/once' && exit 8; exit 9".formatted(folder.root())), true);
    assertThat(said)
        .containsExactly(
            "agent n0 died (exit value 8): restarting it",
            "agent n0 died (exit value 9): not restarting it; see " + folder.agentLog(NODE));
  }

  @ParameterizedTest
  @CsvSource({"0, true", "9, false"})
  void givenAgentThatLeftOrIsNotWanted_thenItIsNotRestarted(int exitValue, boolean wanted)
      throws Exception {
    superviseToTheEnd(agent("exit " + exitValue), wanted);
    assertThat(said).isEmpty();
  }

  @Test
  void givenAgentThatExitsWithFailedRun_thenItHasNotDied() throws Exception {
    var outcome = new NodeOutcome(true, 1, "boom");
    RunFiles.write(folder.outcome(NODE), outcome);
    var agent = agent("exit 1");
    superviseToTheEnd(agent, true);
    assertThat(agent.outcome()).contains(outcome);
    assertThat(said).isEmpty();
  }

  @Test
  void givenLogThatCannotBeOpened_whenTheAgentDies_thenItIsGivenUpWithTheCause() throws Exception {
    var agent = agent("exit 9");
    Files.delete(folder.agentLog(NODE));
    Files.createDirectory(folder.agentLog(NODE));
    superviseToTheEnd(agent, true);
    assertThat(said)
        .singleElement()
        .asString()
        .contains("(exit value 9): cannot restart it: cause=");
  }

  @Test
  void givenAgentThatStays_whenEndedWithoutPatience_thenItIsKilled() throws Exception {
    var agent = agent("exec sleep 100");
    agent.end(0, true, _ -> {});
    assertThat(agent.exitValue()).isEqualTo(137);
  }
}
