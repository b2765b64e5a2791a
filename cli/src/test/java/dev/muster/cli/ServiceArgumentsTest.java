package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.ServiceCommands;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.RunFolder;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;

/** A process builds only the parser that its command line needs. */
class ServiceArgumentsTest {
  private static final RunFolder RUN = new RunFolder(Path.of("/runs/a b/r1"));
  private static final NodeId NODE = new NodeId("n0");

  private static String[] arguments(List<String> command) {
    int main = command.indexOf(MusterCommand.class.getName());
    return command.subList(main + 1, command.size()).toArray(String[]::new);
  }

  @Test
  void givenTheLinesThatRunWrites_whenRead_thenPicocliIsNotNeeded() {
    var own = ServiceCommands.own();
    assertThat(MasterCommand.ofRun(arguments(own.master(RUN, "127.0.0.1", 0)))).isPresent();
    assertThat(AgentCommand.ofRun(arguments(own.agent(RUN, NODE, 2, "::1", 0)))).isPresent();
  }

  @Test
  void givenAnyOtherLine_whenRead_thenItIsLeftToPicocli() {
    var own = ServiceCommands.own();
    var apart = new ServiceCommands.Own(true);
    assertThat(AgentCommand.ofRun(arguments(apart.agent(RUN, NODE, 2, "a", 1)))).isEmpty();
    assertThat(AgentCommand.ofRun(arguments(own.agent(RUN, NODE, 2, "a:1,b", 1)))).isEmpty();
    assertThat(MasterCommand.ofRun(arguments(own.master(RUN, "a", 70_000)))).isEmpty();
    assertThat(MasterCommand.ofRun("master --run-dir --help --listen a:1 --attached".split(" ")))
        .isEmpty();
  }

  @Test
  void givenTheNameOfOneCommand_whenStarted_thenOnlyHelpAndMistakesBuildTheOthers() {
    assertThat(MusterCommand.needed(new String[] {"run", "x"})).containsExactly(RunCommand.class);
    for (var first : List.of("help", "--help", "rnu")) {
      assertThat(MusterCommand.needed(new String[] {first}))
          .contains(RunCommand.class, AgentCommand.class);
    }
  }
}
