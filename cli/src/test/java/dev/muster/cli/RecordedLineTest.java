package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.cli.check.PlannedJob;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** How {@code --resume} reads the folder of a named run. Nothing is started. */
class RecordedLineTest {
  @TempDir Path temp;
  private Path home;
  private RunPointer run;

  @BeforeEach
  void begin() throws IOException {
    home = temp.resolve("llama");
    run = new RunPointer("llama", temp.resolve("saved").toString());
    run.write(home);
  }

  private static RunCommand parse(String line) {
    return MusterCommand.parseRun(List.of(line.strip().split(" +")));
  }

  /** Leaves a node's folder as an earlier release does, with a job and without a line. */
  private RunFolder node(int rank, String line) throws IOException {
    var folder = RunFolder.create(run.nodeFolder(home, new NodeId("n" + rank)).root());
    RunFiles.writeText(folder.job(), parse(line).job().text());
    return folder;
  }

  private RunFolder recorded(int rank) throws IOException {
    var folder = node(rank, "true");
    var flags = new RecordedLine.NodeFlags(rank, new HostPort("127.0.0.1", rank), false);
    RunFiles.write(folder.root().resolve("line.json"), flags);
    return folder;
  }

  private PlannedJob resume(String flags) throws IOException {
    return parse("--resume " + home + " " + flags).plan();
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "--nnodes 2:4 --nproc-per-node 2 --elastic train.py --lr 0.1",
        "--nproc-per-node 8 --mesh megatron:tp=2,pp=2 --max-restarts 1 train.py",
        "--nproc-per-node 4 --mesh dp,model=2 train.py",
        "--model mlp --steps 70 --tp 2"
      })
  void givenFolderOfEarlierRelease_whenResumed_thenItsJobIsTheSame(String line) throws IOException {
    var script = Files.createFile(temp.resolve("train.py")).toString();
    var whole = "--checkpoints " + run.place() + " " + line.replace("train.py", script);
    node(0, whole);
    assertThat(resume("").spec()).isEqualTo(parse(whole).job().spec());
  }

  @ParameterizedTest
  @CsvSource({"--nproc-per-node 3, 6, 12", "--nnodes 3, 6, 6", "--workers 6, 4, 6"})
  void givenOneFlagOfTheSize_thenTheRestOfTheSizeStays(String flag, int fewest, int most)
      throws IOException {
    node(0, "--nnodes 2:4 --nproc-per-node 2 true");
    assertThat(resume(flag).spec())
        .extracting(JobSpec::minWorkers, JobSpec::workers)
        .containsExactly(fewest, most);
  }

  @Test
  void givenSeveralNodes_thenNoNodeTakesTheRankOrAddressOfAnother() throws IOException {
    recorded(1);
    assertThat(flags(home, null).rank()).as("the only node").isEqualTo(1);
    assertThat(flags(home, 5).listen()).isNull();

    var second = recorded(2);
    assertThat(flags(home, null)).isEqualTo(new RecordedLine.NodeFlags(null, null, false));
    assertThat(flags(home, 1).listen().port()).isEqualTo(1);
    assertThat(flags(second.root(), null).rank()).isEqualTo(2);
    var link = Files.createSymbolicLink(temp.resolve("link"), second.root());
    assertThat(flags(link, null).rank()).isEqualTo(2);
  }

  private static RecordedLine.NodeFlags flags(Path folder, Integer rank) throws IOException {
    return RecordedLine.find(folder, Optional.ofNullable(rank)).orElseThrow().node();
  }

  @Test
  void givenRunThatNoNodeHasJoinedHere_thenItsCommandIsAskedFor() {
    assertThatThrownBy(() -> resume("")).hasMessageEndingWith("the command with --name llama");
  }

  @ParameterizedTest
  @CsvSource({
    "--agents 2, --agents does not apply to a run with a --name",
    "--name other, --resume does not apply to a run with a --name",
    "--run-dir other, a resumed run keeps its folder and configuration"
  })
  void givenFlagThatContradictsTheRun_thenItIsRefused(String flag, String message)
      throws IOException {
    node(0, "true");
    assertThatThrownBy(() -> resume(flag)).hasMessageStartingWith(message);
  }
}
