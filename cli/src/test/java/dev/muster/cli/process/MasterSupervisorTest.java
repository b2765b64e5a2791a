package dev.muster.cli.process;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Masters are stand-ins of a few lines of shell. */
@Timeout(60)
class MasterSupervisorTest {
  /** Says where it is, as a master that has begun. */
  private static final String BEGINS =
      "echo '{\"pid\":'$$',\"host\":\"a\",\"port\":1}' >master.json; echo >>starts; ";

  @TempDir Path parent;
  private final List<String> said = new ArrayList<>();
  private RunFolder folder;

  @BeforeEach
  void create() throws IOException {
    folder = RunFolder.create(parent.resolve("r1"));
  }

  private MasterSupervisor watch(String script) {
    var command = List.of("sh", "-c", "cd '" + folder.root() + "'; " + script);
    return new MasterSupervisor(folder, command, 3, said::add);
  }

  @Test
  void givenAMasterThatDies_whenItIsWatched_thenAnotherGoesOnUntilThereIsAResult()
      throws Exception {
    var dies = "[ $(wc -l <starts) = 3 ] || kill -9 $$; ";
    assertThat(watch(BEGINS + dies + "echo {} >result.json; exit 5").run()).isEqualTo(5);
    assertThat(said)
        .hasSize(2)
        .allSatisfy(line ->
            assertThat(line).contains("died (exit value 137)", "restarting it while the workers"));
  }

  @Test
  void givenAMasterThatAlwaysDies_whenItHasDoneSoFourTimes_thenNoOtherIsStarted() throws Exception {
    assertThat(watch(BEGINS + "kill -9 $$").run()).isEqualTo(137);
    assertThat(said).hasSize(4).last().asString().contains("not restarting it");
  }

  @Test
  void givenAMasterThatCannotBeginOrIsToEnd_whenItHasEnded_thenNoOtherIsStarted() throws Exception {
    assertThat(watch("exit 1").run()).isEqualTo(1);
    var watch = watch(BEGINS + "exit 130");
    watch.passOn(15);
    assertThat(watch.run()).isEqualTo(130);
    assertThat(said).isEmpty();
  }
}
