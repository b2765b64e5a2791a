package dev.muster.cli.process;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.console.Screen;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.NodeLine;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Agents are stand-ins of one line of shell, and may be restarted once. */
@Timeout(60)
class JoinedPlaceTest {
  @TempDir Path temp;
  private final ByteArrayOutputStream out = new ByteArrayOutputStream();
  private final Interrupts interrupts = Interrupts.none();

  private int run(String script) throws Exception {
    var noted = "exec >/dev/null 2>&1; cd '%s'; echo \"$*\" >>starts; ".formatted(temp);
    var command = List.of("sh", "-c", noted + script, "agent");
    var place = new JoinedPlace(new NodeId("n1"), NodeLine.ofRanks(2), command);
    int exitCode =
        new NodeSupervisor(
                place,
                new SupervisorConsole(new Screen(new PrintStream(out, true), 0)),
                interrupts,
                new NodeSupervisor.Terms(false, Set.of(), 1))
            .run();
    assertThat(place.folder().root()).doesNotExist();
    return exitCode;
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 1, 2, 75, 93, 94, 130, 143})
  void givenAgentThatExitsOnPurpose_thenItsCodeIsTheCommands(int exitCode) throws Exception {
    assertThat(run("exit " + exitCode)).isEqualTo(exitCode);
    assertThat(Files.readAllLines(temp.resolve("starts"))).hasSize(1);
    assertThat(out.toString()).isEmpty();
  }

  @Test
  void givenAgentThatKeepsDying_thenItsSuccessorRejoinsWithTheLineAndIsGivenUp() throws Exception {
    assertThat(run("grep -q ranks \"$4\" && rm -r \"${4%/*}\" && kill -9 $$")).isEqualTo(137);
    assertThat(Files.readAllLines(temp.resolve("starts")))
        .satisfiesExactly(
            first -> assertThat(first).startsWith("--node n1 --line ").endsWith(".json"),
            second -> assertThat(second).endsWith(" --rejoin"));
    assertThat(out.toString().lines())
        .containsExactly(
            "agent n1 died (exit value 137): restarting it",
            "agent n1 died (exit value 137): not restarting it; see its output above");
  }

  @Test
  void givenSignal_thenTheAgentIsAskedToLeaveAndTheCodeIsTheSignals() throws Exception {
    interrupts.raise(2);
    assertThat(run("exec sleep 100")).isEqualTo(130);
    assertThat(out.toString()).contains("node n1 is leaving the run").doesNotContain("killed");
  }

  @Test
  void givenSecondSignal_thenTheAgentIsKilled() throws Exception {
    interrupts.raise(15);
    interrupts.raise(15);
    assertThat(run("trap '' TERM; exec sleep 100")).isEqualTo(143);
    assertThat(out.toString()).contains("node n1 was killed");
  }
}
