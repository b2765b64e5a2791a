package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.collectives.DType;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.CheckpointReader;
import dev.muster.state.storage.CheckpointWriter;
import dev.muster.state.storage.PosixStorage;
import dev.muster.state.storage.SetAside;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.io.UncheckedIOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.List;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** {@code rewind} and {@code prune} on the files of a run with the steps 100, 200 and 300. */
class CheckpointsRewindCommandTest {
  @TempDir private Path directory;
  private final StringWriter said = new StringWriter();
  private RunFolder run;
  private PosixStorage storage;

  @BeforeEach
  void threeCheckpoints() throws IOException {
    run = RunFolder.create(directory.resolve("r1"));
    Files.writeString(run.job(), "muster.job.workers = 1");
    RunFiles.write(run.progress(), Progress.NONE);
    storage = new PosixStorage(run.checkpoints());
    for (long step : List.of(100L, 200L, 300L)) {
      write(step, 1);
    }
  }

  private void write(long step, long generation) throws IOException {
    var tensor =
        NamedTensor.replicated("w", DType.INT64, new long[0], Arena.ofAuto().allocate(8, 8));
    var writer = new CheckpointWriter(storage, "r1");
    writer.writePart(step, generation, 1, writer.writeShard(step, generation, 0, List.of(tensor)));
    writer.commitParts("job", step, generation, 1);
  }

  private int execute(String command, Path folder, String... flags) {
    said.getBuffer().setLength(0);
    var words = Stream.concat(Stream.of("checkpoints", command, "" + folder), Stream.of(flags));
    var out = new PrintWriter(said, true);
    return MusterCommand.commandLine()
        .setOut(out)
        .setErr(out)
        .execute(words.toArray(String[]::new));
  }

  private List<Long> steps() throws IOException {
    return new Catalog(storage).list().stream().map(Catalog.Entry::step).toList();
  }

  private List<Long> setAside() throws IOException {
    return new Catalog(storage).listSetAside().stream().map(SetAside::step).toList();
  }

  @Test
  void givenStepWithoutCheckpoint_whenRewound_thenTheOthersAreNamed() throws IOException {
    assertThat(execute("rewind", run.root(), "--to=150")).isEqualTo(2);
    assertThat(said.toString()).contains("[100, 200, 300]");
    Files.write(run.checkpoints().resolve("step-200/shard-0.g1.safetensors"), new byte[1]);
    assertThat(execute("rewind", run.root(), "--to=200")).isEqualTo(2);
    assertThat(said.toString()).contains("is damaged");
    assertThat(setAside()).isEmpty();
  }

  @Test
  void givenRewind_whenUndoneAndPruned_thenOnlyPruningDeletes() throws IOException {
    assertThat(execute("rewind", run.root(), "--to=100")).isZero();
    assertThat(said.toString()).contains("steps [200, 300]", "the script's own files");
    assertThat(execute("rewind", run.root(), "--to=300")).isEqualTo(2);
    assertThat(execute("rewind", run.root(), "--to=300", "--set-aside")).isZero();
    assertThat(steps()).containsExactly(300L);

    assertThat(execute("list", run.root())).isZero();
    assertThat(said.toString()).contains("1 checkpoint in", "2 set aside, with");
    assertThat(execute("prune", run.root())).isZero();
    assertThat(setAside()).containsExactly(100L, 200L);
    assertThat(execute("prune", run.root(), "--yes")).isZero();
    assertThat(storage.steps()).containsExactly(300L);
  }

  @Test
  void givenRewindOnLaterDay_whenListed_thenEachTimeIsThatOfTheSave() throws IOException {
    final var saved = Instant.ofEpochMilli(CheckpointReader.manifest(storage, 200).createdMs());
    var written = Instant.parse("2020-02-02T02:02:02Z");
    assertThat(execute("rewind", run.root(), "--to=100")).isZero();
    Files.writeString(run.checkpoints().resolve("step-300/manifest.set-aside.g1.json"), "damaged");
    setTime("step-300/shard-0.g1.safetensors", written);
    for (var step : List.of("step-200", "step-300")) {
      setTime(step + "/manifest.set-aside.g1.json", saved.plus(1, ChronoUnit.DAYS));
    }

    assertThat(execute("list", run.root())).isZero();
    assertThat("" + said)
        .containsPattern("200  " + saved.truncatedTo(ChronoUnit.SECONDS) + " .* set aside")
        .containsPattern("300  " + written + " .* set aside");
  }

  private void setTime(String file, Instant time) throws IOException {
    Files.setLastModifiedTime(run.checkpoints().resolve(file), FileTime.from(time));
  }

  @Test
  void givenEarlierStepOfLaterGeneration_whenRewound_thenItIsSetAsideToo() throws IOException {
    write(150, 2);
    assertThat(execute("rewind", run.root(), "--to=200")).isZero();
    assertThat(steps()).containsExactly(100L, 200L);
  }

  @Test
  void givenDoubts_whenRewound_thenOnlyThoseAboutLaterStepsGo() throws IOException {
    var doubts = Files.createDirectory(run.checkpoints().resolve(".muster")).resolve("doubts");
    var stay = List.of("wrong numbers in steps 150 to 260", "a GPU has failed its check");
    var go = List.of("other data at step 201", "the parameters differ after the last step");
    Files.write(doubts, Stream.concat(stay.stream(), go.stream()).toList());
    assertThat(execute("rewind", run.root(), "--to=200")).isZero();
    assertThat(Files.readAllLines(doubts)).isEqualTo(stay);
    assertThat(execute("rewind", run.root(), "--to=0")).isZero();
    assertThat(doubts).isEmptyFile();
  }

  @Test
  void givenRewindThatFailsHalfway_thenTheNextStartCompletesIt() throws Exception {
    var obstacle = Files.createDirectories(run.checkpoints().resolve(".muster/generations/x"));
    assertThat(execute("rewind", run.root(), "--to=100")).isEqualTo(1);
    assertThatThrownBy(() -> StoppedRun.Unnamed.completeRewind(run, said::write))
        .isInstanceOf(IOException.class);

    Files.delete(obstacle);
    Files.delete(obstacle.getParent());
    StoppedRun.Unnamed.completeRewind(run, said::write);
    assertThat(said.toString()).contains("completing the interrupted rewind to step 100");
    assertThat(new UnfinishedRewind("" + run.root()).exists()).isFalse();
    assertThat(setAside()).containsExactly(200L, 300L);
  }

  @Test
  void givenMark_whenThinnedOut_thenItStaysUntilItIsUndone() throws IOException {
    assertThat(execute("keep", run.root(), "--step=100")).isZero();
    assertThat(execute("keep", run.root(), "--step=150")).isNotZero();
    assertThat(execute("prune", run.root(), "--keep-last=1")).isZero();
    assertThat(said.toString())
        .contains("steps [200]", "kept: steps [100, 300]", "nothing was deleted");
    assertThat(execute("prune", run.root(), "--keep-last=1", "--yes")).isZero();
    assertThat(steps()).containsExactly(100L, 300L);

    assertThat(execute("keep", run.root(), "--step=100", "--undo")).isZero();
    assertThat(execute("prune", run.root(), "--keep-last=1", "--yes")).isZero();
    assertThat(storage.steps()).containsExactly(300L);
  }

  @Test
  void givenFileOfTheScript_whenTheRunIsRemoved_thenOnlyThatFileStays() throws IOException {
    var own = Files.writeString(run.checkpoints().resolve("model.pt"), "weights");
    assertThat(execute("prune", run.root(), "--all", "--yes")).isZero();
    try (var files = Files.walk(run.root())) {
      assertThat(files.filter(file -> Files.isRegularFile(file) && !file.endsWith(".gitignore")))
          .containsExactly(own);
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void givenKeptFileOfAnEarlierAttempt_whenTheRunIsRemoved_thenItStays(boolean isNamed)
      throws IOException {
    var home = isNamed ? directory.resolve("llama") : run.root();
    var folder = run;
    if (isNamed) {
      var pointer = new RunPointer("llama", "" + Files.createDirectory(directory.resolve("saved")));
      pointer.write(home);
      folder = RunFolder.create(pointer.nodeFolder(home, new NodeId("n0")).root());
      Files.writeString(folder.events(), "");
    }
    var kept = Files.createDirectories(folder.root().resolve("kept/before-generation-2"));
    var best = Files.writeString(kept.resolve("best.pt"), "weights");
    assertThat(execute("prune", home, "--all", "--yes")).as("" + said).isZero();
    assertThat("" + said).contains("kept", " stays, because ");
    try (var files = Files.walk(home)) {
      assertThat(files.filter(file -> Files.isRegularFile(file) && !file.endsWith(".gitignore")))
          .containsExactly(best);
    }
  }

  /** Returns the folder that a node of the named run {@code llama} had before a rewind. */
  private Path formerFolder() throws IOException {
    var home = directory.resolve("llama");
    var pointer = new RunPointer("llama", "" + run.checkpoints());
    pointer.write(home);
    var node = RunFolder.create(pointer.nodeFolder(home, new NodeId("n0")).root());
    return Files.createDirectory(node.root().resolveSibling("llama.former-1"));
  }

  private static Path file(Path folder, String path) throws IOException {
    Files.createDirectories(folder.resolve(path).getParent());
    return Files.writeString(folder.resolve(path), "content");
  }

  @Test
  void givenKeptFileFromBeforeRewind_whenTheRunIsRemoved_thenItStays() throws IOException {
    var former = formerFolder();
    var best = file(former, "kept/before-generation-2/best.pt");
    var log = file(former, "master.log");
    assertThat(execute("prune", directory.resolve("llama"), "--all", "--yes")).isZero();
    assertThat(best).exists();
    assertThat(log).doesNotExist();
    assertThat("" + said).contains(former.resolve("kept") + " stays");
  }

  @Test
  void givenSnapshotsFromBeforeRewindOfNamedRun_whenPruned_thenOnlyTheyAreDeleted()
      throws IOException {
    var former = formerFolder();
    var snapshot = file(former, "snapshots/n0/n0-0.snap");
    final var staying =
        List.of(
            file(former, "kept/best.pt"),
            file(former.resolveSibling("llama"), "snapshots/n0/n0-0.snap"));
    assertThat(execute("prune", directory.resolve("llama"))).isZero();
    assertThat(snapshot).exists();
    assertThat(execute("prune", directory.resolve("llama"), "--yes")).isZero();
    assertThat(snapshot).doesNotExist();
    assertThat(staying).allMatch(Files::exists);
  }

  @Test
  void givenSnapshotsFromBeforeRewindOfUnnamedRun_whenPruned_thenTheyAreDeleted()
      throws IOException {
    file(run.root(), "snapshots/n0/former.snap");
    assertThat(execute("rewind", run.root(), "--to=300")).isZero();
    var newer = file(run.root(), "snapshots/n0/newer.snap");
    assertThat(execute("prune", run.root(), "--yes")).isZero();
    try (var files = Files.walk(run.root())) {
      assertThat(files.filter(file -> ("" + file).endsWith(".snap"))).containsExactly(newer);
    }
  }

  @Test
  void givenSkippedBatches_whenRewound_thenTheNextGenerationSkipsThemToo() throws IOException {
    var starts = file(run.checkpoints(), ".muster/generations");
    Files.writeString(starts, "1 0\n2 150 150 9\n");
    assertThat(execute("rewind", run.root(), "--to=100")).isZero();
    assertThat(Files.readAllLines(starts).getLast()).isEqualTo("3 100 150 9");
  }

  @Test
  void givenMasterOnAnotherHost_whenRewoundOrResumed_thenRefusedWhileItReports() throws Exception {
    RunFiles.write(run.master(), new MasterFile(1, "other", 1, 1, 0, "another host"));
    Runnable report =
        () -> {
          try {
            long now = System.currentTimeMillis();
            RunFiles.write(
                run.progress(), Progress.NONE.recorded(now, 0, Progress.NONE.standing()));
          } catch (IOException e) {
            throw new UncheckedIOException(e);
          }
        };
    report.run();
    try (var master = Executors.newSingleThreadScheduledExecutor()) {
      var _ = master.scheduleWithFixedDelay(report, 0, 100, TimeUnit.MILLISECONDS);
      assertThat(execute("rewind", run.root(), "--to=100")).isEqualTo(2);
      assertThat("" + said).contains("running master on another host");
      var resume = MusterCommand.commandLine().setErr(new PrintWriter(said, true));
      said.getBuffer().setLength(0);
      assertThat(resume.execute("run", "--resume", "" + run.root())).isEqualTo(2);
      assertThat("" + said).contains("running master on another host");
    }
    assertThat(execute("rewind", run.root(), "--to=100")).isZero();
  }

  @Test
  void givenDeletedLocation_whenRewoundToZero_thenItNoLongerCountsAsAbsent() throws IOException {
    var home = directory.resolve("llama");
    var pointer = new RunPointer("llama", directory.resolve("mount").toString());
    pointer.write(home);
    var node = RunFolder.create(pointer.nodeFolder(home, new NodeId("n0")).root());
    var location = new AbsentLocation(pointer, home);
    assertThat(location.isAbsent()).as("nothing was stored").isFalse();
    Files.writeString(node.root().resolve("stored-in"), pointer.place());
    assertThat(location.isAbsent()).isTrue();
    assertThat(location.refusal().exitCode()).isEqualTo(93);
    assertThat(execute("rewind", home, "--to=0")).isZero();
    assertThat(location.isAbsent()).isFalse();
  }
}
