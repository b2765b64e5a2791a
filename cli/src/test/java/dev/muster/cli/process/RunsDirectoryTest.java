package dev.muster.cli.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.cli.UserError;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RunsDirectoryTest {
  @TempDir Path folder;

  @Test
  void givenRunsHereAndElsewhere_whenLookedFor_thenTheNewestIsFoundAndNothingStrayIsLeft()
      throws Exception {
    var runs = new RunsDirectory(folder.resolve("runs"), new KnownRuns(folder.resolve("state")));
    assertThatThrownBy(() -> runs.find(null)).isInstanceOf(UserError.class);

    var standard = begin(runs, folder.resolve("runs/r1"), 1);
    assertThat(runs.find(null).root()).isEqualTo(standard.root());

    var own = begin(runs, folder.resolve("mine/r2"), 2);
    assertThat(runs.find(null).root()).isEqualTo(own.root());
    assertThat(runs.find("r2").root()).isEqualTo(own.root());
    assertThat(runs.find("r1").root()).isEqualTo(standard.root());
    assertThat(runs.all()).containsExactly(own, standard);
    assertThat(folder.resolve("mine")).isDirectoryContaining(p -> p.endsWith("r2"));
    assertThat(folder.resolve("mine/latest")).doesNotExist();

    Files.delete(own.job());
    Files.delete(own.root());
    assertThat(runs.all()).containsExactly(standard);
    assertThat(runs.find(null).root()).isEqualTo(standard.root());
  }

  @Test
  void givenANamedRun_whenItsHistoryIsLookedFor_thenThatOfItsLastMasterIsFound() throws Exception {
    var runs = new RunsDirectory(folder.resolve("runs"), new KnownRuns(folder.resolve("state")));
    var root = folder.toRealPath().resolve("runs/llama");
    var pointer = new RunPointer("llama", root.resolve("checkpoints").toString());
    pointer.write(root);
    Files.createDirectories(pointer.nodeFolder(root, new NodeId("agent")).root());
    assertThatThrownBy(() -> runs.findWithHistory("llama")).hasMessageContaining("master's host");

    for (int second : new int[] {1, 3, 2}) {
      var node = pointer.nodeFolder(root, new NodeId("n" + second));
      Files.createDirectories(node.root());
      Files.setLastModifiedTime(
          Files.createFile(node.history()), FileTime.fromMillis(second * 1000L));
    }
    assertThat(runs.findWithHistory("llama")).isEqualTo(pointer.nodeFolder(root, new NodeId("n3")));
  }

  private static RunFolder begin(RunsDirectory runs, Path root, int second) throws IOException {
    Files.createDirectories(root);
    var run = new RunFolder(root.toRealPath());
    Files.writeString(run.job(), "");
    Files.setLastModifiedTime(run.job(), FileTime.fromMillis(second * 1000L));
    runs.latest(run);
    return run;
  }
}
