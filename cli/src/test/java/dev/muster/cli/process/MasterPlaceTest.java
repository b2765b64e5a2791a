package dev.muster.cli.process;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.console.Screen;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFixtures;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Masters are stand-ins of a few lines of shell. */
@Timeout(60)
class MasterPlaceTest {
  /** Writes its address, as a master does that has started. */
  private static final String BEGINS =
      "echo '{\"pid\":'$$',\"host\":\"a\",\"port\":1}' >master.json; echo >>starts; ";

  @TempDir Path parent;
  private final ByteArrayOutputStream out = new ByteArrayOutputStream();
  private final Interrupts interrupts = Interrupts.none();
  private RunFolder folder;

  @BeforeEach
  void create() throws IOException {
    folder = RunFolder.create(parent.resolve("r1"));
  }

  private int run(String script, boolean hasOthers) throws Exception {
    var command = List.of("sh", "-c", "cd '" + folder.root() + "'; " + script);
    var result =
        RunFixtures.calmResult(
            RunState.FAILED, 5, "because", 10, 1, 1.5, "", List.of(), null, null, List.of(), 0);
    RunFiles.write(folder.root().resolve("prepared.json"), result);
    return new NodeSupervisor(
            new MasterPlace(folder, command, hasOthers),
            new SupervisorConsole(new Screen(new PrintStream(out, true), 0)),
            interrupts,
            new NodeSupervisor.Terms(true, Set.of(), 3))
        .run();
  }

  @Test
  void givenAMasterThatDies_whenItIsWatched_thenAnotherGoesOnUntilThereIsAResult()
      throws Exception {
    var dies = "[ $(wc -l <starts) = 3 ] || kill -9 $$; ";
    assertThat(run(BEGINS + dies + "mv prepared.json result.json; exit 5", false)).isEqualTo(5);
    assertThat(out.toString().lines())
        .hasSize(2)
        .allSatisfy(line ->
            assertThat(line).contains("died (exit value 137)", "restarting it while the workers"));
  }

  @Test
  void givenAMasterThatAlwaysDies_whenItHasDoneSoFourTimes_thenNoOtherIsStarted() throws Exception {
    assertThat(run(BEGINS + "kill -9 $$", false)).isEqualTo(75);
    assertThat(Files.readAllLines(folder.root().resolve("starts"))).hasSize(4);
    assertThat(out.toString()).contains("not restarting it", "the same command starts it again");
  }

  @Test
  void givenAMasterThatCannotBeginOrRefuses_whenItHasEnded_thenNoOtherIsStarted() throws Exception {
    assertThat(run("exit 1", false)).isEqualTo(1);
    assertThat(run(BEGINS + "exit 2", false)).isEqualTo(2);
    assertThat(run(BEGINS + "exit 75", true)).isEqualTo(75);
    assertThat(out.toString()).isEmpty();
  }

  @Test
  void givenTheOnlyMaster_whenSignalled_thenItIsAskedToStopTheRun() throws Exception {
    interrupts.raise(15);
    assertThat(run(BEGINS + "head -n 1 >told; mv prepared.json result.json; exit 130", false))
        .isEqualTo(130);
    assertThat(folder.root().resolve("told")).hasContent("stop");
  }

  @Test
  void givenOneOfSeveralMasters_whenSignalled_thenItLeavesAndTheRunIsNotStopped() throws Exception {
    interrupts.raise(15);
    assertThat(run(BEGINS + "exec cat >told", true)).isEqualTo(143);
    assertThat(folder.root().resolve("told")).isEmptyFile();
  }
}
