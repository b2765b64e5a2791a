package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.collectives.DType;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.CheckpointWriter;
import dev.muster.state.storage.PosixStorage;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.RandomAccessFile;
import java.io.StringWriter;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The checkpoint commands on real files: what they print, and their exit codes. */
@Tag("slow")
@Tag("gate")
class CheckpointsCommandTest {
  private static final int RANKS = 2;
  private static final long ROWS = 6;

  @TempDir private Path directory;
  private final StringWriter out = new StringWriter();
  private final StringWriter err = new StringWriter();
  private RunFolder run;
  private PosixStorage storage;

  @BeforeEach
  void twoCheckpointsAndALeftover() throws IOException {
    run = RunFolder.create(directory.resolve("r1"));
    Files.writeString(run.job(), "muster.job.workers = 2");
    storage = new PosixStorage(run.checkpoints());
    write(100);
    write(200);
    writeRank(300, 0);
  }

  private void write(long step) throws IOException {
    for (int rank = 0; rank < RANKS; rank++) {
      writeRank(step, rank);
    }
    new CheckpointWriter(storage, "run-1").commitParts("job", step, 1, RANKS);
  }

  /** Row i of the matrix is {@code step + i}, the scalar is the step. */
  private void writeRank(long step, int rank) throws IOException {
    long from = ROWS * rank / RANKS;
    long to = ROWS * (rank + 1) / RANKS;
    var memory = Arena.ofAuto().allocate(8 * (to - from), 8);
    for (long row = from; row < to; row++) {
      memory.setAtIndex(ValueLayout.JAVA_LONG, row - from, step + row);
    }
    var scalar = Arena.ofAuto().allocate(8, 8);
    scalar.set(ValueLayout.JAVA_LONG, 0, step);
    var tensors =
        List.of(
            new NamedTensor("w", DType.INT64, new long[] {ROWS}, new long[][] {{from, to}}, memory),
            NamedTensor.replicated("step", DType.INT64, new long[0], scalar));
    var writer = new CheckpointWriter(storage, "run-1");
    writer.writePart(step, 1, RANKS, writer.writeShard(step, 1, rank, tensors));
  }

  private Path shard(long step, int rank) {
    return run.checkpoints().resolve("step-" + step).resolve(CheckpointStorage.shardFile(rank, 1));
  }

  private void invertLastByte(Path file) throws IOException {
    try (var bytes = new RandomAccessFile(file.toFile(), "rw")) {
      bytes.seek(bytes.length() - 1);
      int last = bytes.read();
      bytes.seek(bytes.length() - 1);
      bytes.write(~last);
    }
  }

  private int execute(String... arguments) {
    out.getBuffer().setLength(0);
    err.getBuffer().setLength(0);
    var all = new ArrayList<>(List.of("checkpoints"));
    all.addAll(List.of(arguments));
    return MusterCommand.commandLine()
        .setOut(new PrintWriter(out, true))
        .setErr(new PrintWriter(err, true))
        .execute(all.toArray(String[]::new));
  }

  private String run() {
    return run.root().toString();
  }

  @Test
  void givenCheckpointsAndALeftover_whenListed_thenEachHasItsLine() {
    assertThat(execute("list", run())).isZero();
    assertThat(out.toString().lines().map(String::strip).toList())
        .hasSize(5)
        .satisfiesExactly(
            line -> assertThat(line).matches("step +time +age +size +shards +history +state"),
            line ->
                assertThat(line)
                    .matches("100  20.*Z +\\d+ s +1\\.0 KiB +2  - +complete: one of the last.*"),
            line ->
                assertThat(line)
                    .matches("200  20.*Z +\\d+ s +1\\.0 KiB +2  - +complete: the newest"),
            line -> assertThat(line).matches("300  20\\d\\d-.*Z +\\d+ s +\\d+ B +-  - +leftover"),
            line -> assertThat(line).isEqualTo("2 checkpoints, 1 other in " + run.checkpoints()));
  }

  @Test
  void givenAFolderOfCheckpoints_whenListed_thenItNeedsNoRun() throws IOException {
    assertThat(execute("list", run.checkpoints().toString())).isZero();
    Files.writeString(run.checkpoints().resolve("step-100/manifest.json"), "{");
    assertThat(execute("list", run.checkpoints().toString())).isZero();
    assertThat(out.toString()).contains("  damaged: not a manifest: file=", "1 checkpoint, 2 ");
  }

  @Test
  void givenAJobWithAFolderOfItsOwn_whenListed_thenThatOneIsMeant() throws IOException {
    Path elsewhere = directory.resolve("elsewhere");
    Files.move(run.checkpoints(), elsewhere);
    assertThat(execute("list", run())).isEqualTo(ExitCodes.FAILED);
    assertThat(err.toString()).contains("no checkpoints: run=", "does not exist; a run writes");
    Files.writeString(run.job(), "muster.checkpoint.folder = \"" + elsewhere + "\"");
    assertThat(execute("list", run())).isZero();
    assertThat(out.toString()).contains("2 checkpoints, 1 other in " + elsewhere);
  }

  @Test
  void givenNothing_whenAsked_thenOneMessageSaysWhereItLooked() throws IOException {
    Path empty = Files.createDirectory(directory.resolve("empty"));
    for (var command : List.of("list", "verify")) {
      assertThat(execute(command, directory.resolve("r2").toString())).isEqualTo(ExitCodes.FAILED);
      assertThat(err.toString()).contains("no such run: run=");
      assertThat(execute(command, empty.toString())).isEqualTo(ExitCodes.FAILED);
      assertThat(err.toString()).contains("no checkpoints: folder=" + empty + " has no step");
    }
  }

  @Test
  void givenWholeCheckpoints_whenVerified_thenExitCode0() {
    assertThat(execute("verify", run(), "--deep")).isZero();
    assertThat(out.toString())
        .isEqualTo("step 100: valid\nstep 200: valid\nstep 300: leftover, no checkpoint\n");
  }

  @Test
  void givenDamage_whenVerified_thenEachFileIsNamedAndExitCode1() throws IOException {
    invertLastByte(shard(100, 1));
    assertThat(execute("verify", run())).as("sizes alone").isZero();
    assertThat(execute("verify", run(), "--deep")).isEqualTo(ExitCodes.FAILED);
    assertThat(out.toString())
        .contains("step 100: damaged", "  kind=DAMAGED file=shard-1.g1.safetensors (bytes changed")
        .contains("step 200: valid");
    assertThat(execute("verify", run(), "--deep", "--step", "200")).isZero();
    Files.delete(shard(200, 0));
    Files.writeString(shard(200, 0).resolveSibling("notes.txt"), "mine");
    assertThat(execute("list", run())).isZero();
    assertThat(out.toString())
        .contains("  damaged: shards missing or of the wrong size: 1; verify");
    assertThat(execute("verify", run(), "--step", "200")).isEqualTo(ExitCodes.FAILED);
    assertThat(out.toString())
        .contains("  kind=MISSING file=shard-0.g1.safetensors (expectedBytes=")
        .contains("  kind=FOREIGN file=notes.txt (not in the manifest)");
  }

  @Test
  void givenAStepThatIsNone_whenAsked_thenTheOnesThatAreAreNamed() {
    assertThat(execute("verify", run(), "--step", "150")).isEqualTo(ExitCodes.FAILED);
    assertThat(err.toString()).contains("no such checkpoint: step=150", "steps=[100, 200]");
    var to = directory.resolve("x").toString();
    assertThat(execute("export", run(), "--step", "300", "--to", to)).isEqualTo(ExitCodes.FAILED);
    assertThat(err.toString()).contains("the checkpoint was never finished: step=300");
  }

  @Test
  void givenCheckpoints_whenExported_thenTheNewestIsOneFileOfWholeTensors() throws IOException {
    Path to = directory.resolve("model.safetensors");
    assertThat(execute("export", run(), "--to", to.toString())).isZero();
    assertThat(out.toString()).startsWith("step 200: 2 tensors, ").endsWith(" in " + to + "\n");
    assertThat(whole(to)).containsExactly(200, 200, 201, 202, 203, 204, 205);
    assertThat(execute("export", run(), "--step", "100", "--to", to.toString())).isZero();
    assertThat(whole(to)).startsWith(100, 100, 101);
  }

  @ParameterizedTest
  @CsvSource({"SUCCEEDED, 450, 1", "SUCCEEDED, 400, 0", "CANCELLED, 450, 0"})
  void givenFilesOfStep400_whenExported_thenASuccessWithLaterStepsNeedsTheFlag(
      RunState state, long steps, int exitCode) throws IOException {
    writeFilesOfStep400(storage);
    Files.writeString(run.result(), "{\"state\": \"%s\", \"steps\": %d}".formatted(state, steps));
    var to = directory.resolve("exported");

    assertThat(execute("export", run(), "--to", "" + to)).as("%s", err).isEqualTo(exitCode);
    if (exitCode != 0) {
      assertThat(err.toString()).contains("lastStep=450", "--step 400");
      assertThat(to).doesNotExist();
      assertThat(execute("export", run(), "--step", "400", "--to", "" + to)).isZero();
    }
    assertThat(to.resolve("weights")).hasSize(8);
    assertThat(err.toString()).isEmpty();
  }

  @Test
  void givenFilesWithoutTheirRun_whenExported_thenTheStepIsNotPassedOffAsTheLast()
      throws IOException {
    var bare = directory.resolve("bare");
    writeFilesOfStep400(new PosixStorage(bare));

    assertThat(execute("export", "" + bare, "--to", "" + directory.resolve("newest"))).isZero();
    assertThat(err.toString()).contains("step 400 may not be the run's last step");

    var to = "" + directory.resolve("named");
    assertThat(execute("export", "" + bare, "--step", "400", "--to", to)).isZero();
    assertThat(err.toString()).isEmpty();
  }

  private static void writeFilesOfStep400(PosixStorage storage) throws IOException {
    var bytes = Arena.ofAuto().allocate(8, 8);
    var files =
        Stream.of("muster.files.0", "muster.file.0/weights")
            .map(name -> NamedTensor.replicated(name, DType.UINT8, new long[] {8}, bytes))
            .toList();
    var writer = new CheckpointWriter(storage, "run-1");
    writer.writePart(400, 1, 1, writer.writeShard(400, 1, 0, files));
    writer.commitParts("job", 400, 1, 1);
  }

  /** The scalar and then the matrix, behind the header: order of type, then of name. */
  private static List<Integer> whole(Path file) throws IOException {
    byte[] bytes = Files.readAllBytes(file);
    var header = new String(bytes, StandardCharsets.UTF_8);
    assertThat(header).contains("\"w\":{\"dtype\":\"I64\",\"shape\":[6]");
    var data = ByteBuffer.wrap(bytes).order(ByteOrder.LITTLE_ENDIAN);
    data.position((int) data.getLong() + 8);
    var values = new ArrayList<Integer>();
    while (data.hasRemaining()) {
      values.add((int) data.getLong());
    }
    return values;
  }

  @Test
  void givenADamagedNewest_whenExported_thenTheOneBeforeAndWhyIsTold() throws IOException {
    invertLastByte(shard(200, 0));
    Path to = directory.resolve("model.safetensors");
    assertThat(execute("export", run(), "--to", to.toString())).isZero();
    assertThat(err.toString())
        .startsWith("skipped step 200: kind=DAMAGED file=shard-0.g1.safetensors (bytes changed");
    assertThat(whole(to)).startsWith(100, 100, 101);
    assertThat(execute("export", run(), "--step", "200", "--to", to.toString()))
        .isEqualTo(ExitCodes.FAILED);
    assertThat(err.toString()).contains("the checkpoint is damaged: step=200 reason=kind=DAMAGED");
    invertLastByte(shard(100, 0));
    assertThat(execute("export", run(), "--to", to.toString())).isEqualTo(ExitCodes.FAILED);
    assertThat(err.toString()).contains("no valid checkpoint: folder=");
    assertThat(whole(to)).as("the former file stays").startsWith(100, 100, 101);
  }

  @Test
  void givenAFileOfTheUser_whenExported_thenItIsReplacedOnlyWhenAskedFor() throws IOException {
    Path to = Files.writeString(directory.resolve("mine.safetensors"), "months of work");
    assertThat(execute("export", run(), "--to", to.toString())).isEqualTo(ExitCodes.FAILED);
    assertThat(err.toString()).contains("is not an earlier export: file=" + to, "--force");
    assertThat(to).hasContent("months of work");
    var shard = Files.readAllBytes(shard(200, 0));
    assertThat(execute("export", run(), "--to", shard(200, 0).toString()))
        .isEqualTo(ExitCodes.FAILED);
    assertThat(shard(200, 0)).hasBinaryContent(shard);
    assertThat(execute("export", run(), "--to", to.toString(), "--force")).isZero();
    assertThat(whole(to)).startsWith(200, 200, 201);
  }

  @Test
  void givenATargetThatCannotBe_whenExported_thenNothingIsRead() {
    var to = directory.resolve("none/model.safetensors").toString();
    assertThat(execute("export", run(), "--to", to)).isEqualTo(ExitCodes.FAILED);
    assertThat(err.toString()).contains("cannot write there: file=" + to);
    assertThat(execute("export", run())).isEqualTo(ExitCodes.USAGE);
    assertThat(err.toString()).contains("--to");
  }

  private void writeFile(long step, String path) throws IOException {
    var bytes = Arena.ofAuto().allocateFrom(ValueLayout.JAVA_BYTE, (byte) '7');
    var tensors =
        List.of(
            NamedTensor.replicated("muster.files.0.json", DType.UINT8, new long[] {1}, bytes),
            NamedTensor.replicated("muster.file.0/" + path, DType.UINT8, new long[] {1}, bytes));
    var writer = new CheckpointWriter(storage, "run-1");
    writer.writePart(step, 1, 1, writer.writeShard(step, 1, 0, tensors));
    writer.commitParts("job", step, 1, 1);
  }

  @Test
  void givenFilesOfFramework_whenExported_thenOnlyAnEmptyFolderTakesThem() throws IOException {
    writeFile(400, "a/b.pt");
    var to = Files.createDirectory(directory.resolve("out"));
    assertThat(execute("export", run(), "--model-only", "--to", to.toString())).isNotZero();
    assertThat(execute("export", run(), "--to", to.toString())).isZero();
    assertThat(to.resolve("a/b.pt")).hasContent("7");
    assertThat(execute("export", run(), "--force", "--to", to.toString())).isNotZero();
    assertThat(err.toString()).contains("needs a new or empty folder");
  }

  @Test
  void givenPathOutOfTheFolder_whenExported_thenNothingIsWritten() throws IOException {
    long step = 400;
    for (var path : List.of("../../escaped", directory.resolve("escaped").toString())) {
      writeFile(step++, path);
      assertThat(execute("export", run(), "--to", directory.resolve("out").toString())).isNotZero();
      assertThat(err.toString()).contains("not a file inside");
    }
    assertThat(directory.toFile().list()).containsExactly("r1");
  }
}
