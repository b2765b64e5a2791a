package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.UserPath;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.Storages;
import dev.muster.worker.preload.Preload;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

@Tag("slow")
@Tag("gate")
class MusterCommandTest {
  @TempDir Path temp;
  private final StringWriter out = new StringWriter();
  private final StringWriter err = new StringWriter();

  @ParameterizedTest
  @CsvSource({
    "run --wrokers 3,        unknown flag: --wrokers; did you mean --workers?",
    "run --min_worker 3,     unknown flag: --min_worker; did you mean --min-workers?",
    "run --nproc-per-node three,    expected=a number, auto, gpu or cpu" + " actual=three",
    "run --fail rank=2,      muster.job.faults",
    "run --fail rank=9@step=1, expects a rank below muster.job.workers = 4",
    "run -Dmuster.job.wrokers=3, nearest known key: muster.job.workers",
    "run -Dmuster.worker.settings.widht=3, widht",
    "run --listen 7400,      no port: expected=HOST:PORT actual=7400",
    "run --listen h:99999,   bad port: expected=0..65535 actual=99999",
    "'master --run-dir x --masters a:1,b:2', 'bad --masters: expected=1, 3 or 5 different'",
    "'master --run-dir x --masters a:0',     bad --masters: each needs its port",
    "shims --elastik,        unknown flag: --elastik; did you mean --elastic?",
    "shims run_train.sh,     takes only flags and runs nothing",
    "staus,                  unknown command: staus; did you mean status?",
    "agent,                  Missing required option",
    "stack,                  expected exactly one of --rank R and --worker NODE/NUMBER",
    "logs --rank 0 --worker n0/0, expected only one of --rank and --worker",
  })
  void givenAWrongCommandLine_whenExecuted_thenOneMessageAndExitCode2(String line, String message) {
    assertThat(execute(line.split(" "))).isEqualTo(2);
    assertThat(err.toString()).startsWith("muster: ").contains(message).doesNotContain("\tat ");
    assertThat(out.toString()).isEmpty();
  }

  @Test
  void givenRewindToUnknownStep_whenItsMasterIsStartedByHand_thenItIsRefused() throws Exception {
    Files.writeString(new RunFolder(temp).job(), "muster.job.workers = 1");
    Files.createFile(new RunFolder(temp).secret());
    Storages.smallFiles(temp.toString()).write(UnfinishedRewind.FILE, new byte[0]);
    assertThat(execute("master", "--run-dir", temp.toString())).isEqualTo(2);
    assertThat(err.toString()).contains("a rewind of the run has not finished");
  }

  @Test
  void givenARunWhoseMasterStillStarts_whenAskedForItsStatus_thenThatIsSaid() throws Exception {
    Files.createFile(new RunFolder(temp).job());
    assertThat(execute("status", temp.toString())).isEqualTo(1);
    assertThat(err.toString()).contains("the run has no master yet").doesNotContain("--resume");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "run",
        "master",
        "agent",
        "stop",
        "status",
        "console",
        "top",
        "logs",
        "checkpoints",
        "check",
        "bench",
        "version"
      })
  void givenACommand_whenAskedForHelp_thenItsUsage(String command) {
    assertThat(execute(command, "--help")).isZero();
    assertThat(out.toString()).contains("Usage: muster " + command);
  }

  @Test
  void givenWhatPeopleTry_whenExecuted_thenAnswered() {
    assertThat(execute("--version")).isZero();
    assertThat(execute("version")).isZero();
    assertThat(execute("help", "run")).isZero();
    assertThat(out.toString()).contains("muster ", "Usage: muster run");
    assertThat(err.toString()).isEmpty();
  }

  @Test
  void givenTheUsersFolderInAFlag_whenParsed_thenItIsThatFolder() {
    var data = job("run", "--data=~/none.txt", "java").spec().worker().settings().get("data");
    assertThat(data).isEqualTo(UserPath.home() + "/none.txt");
  }

  @Test
  void givenFlagsOfTorchrun_whenParsed_thenTheyMeanTheSame() {
    var job =
        job(
            "run",
            "--nproc_per_node",
            "3",
            "--max_restarts=0",
            "--min-workers",
            "2",
            "python",
            "x.py",
            "--steps",
            "9");
    assertThat(job.spec().workers()).isEqualTo(3);
    assertThat(job.spec().maxRestarts()).isZero();
    assertThat(job.spec().minWorkers()).isEqualTo(2);
    assertThat(job.spec().worker().command()).containsExactly("python", "x.py", "--steps", "9");
    assertThat(job.spec().worker().managed()).isFalse();
    assertThat(job.spec().steps()).as("--steps is the command's").isEqualTo(300);
    assertThat(job.spec().spares()).isZero();
  }

  @Test
  void givenTheDelimiter_whenParsed_thenTheCommandFollows() {
    var job = job("run", "--workers", "2", "--managed", "--", "-c", "a \"quoted\" word");
    assertThat(job.spec().worker().command()).containsExactly("-c", "a \"quoted\" word");
    assertThat(job.spec().worker().managed()).isTrue();
  }

  /** A script may read such files by itself, with other rules. */
  @Test
  void givenFilesOfWords_whenParsed_thenOnlyThoseBeforeTheCommandAreRead() throws Exception {
    var file = "@" + Files.writeString(temp.resolve("words"), "--workers 3\n--max-restarts 1\n");
    var job = job("run", file, "-D", "muster.job.seed=5", "python", file, "@@x", "", "@");
    assertThat(job.spec().workers()).isEqualTo(3);
    assertThat(job.spec().maxRestarts()).isEqualTo(1);
    assertThat(job.spec().worker().command()).containsExactly("python", file, "@@x", "", "@");
    assertThat(job("run", "--", "echo", file).spec().worker().command())
        .containsExactly("echo", file);
    assertThat(job("run", "--", file).spec().worker().command()).containsExactly(file);
  }

  @Test
  void givenNoCommand_whenParsed_thenTheShippedTrainerIsManagedWithOneSpare() {
    var job =
        job(
            "run",
            "--fail",
            "rank=2@step=50",
            "--fail",
            "rank=0@step=60",
            "--no-replace",
            "-Dmuster.job.name=demo");
    assertThat(job.shipped()).isTrue();
    assertThat(job.spec().worker().managed()).isTrue();
    assertThat(job.spec().spares()).isEqualTo(1);
    assertThat(job.spec().worker().command()).as("wherever it lies").isEmpty();
    assertThat(job.spec().faults())
        .containsExactly(new JobSpec.Fault(2, 50), new JobSpec.Fault(0, 60));
    assertThat(job.spec().replace()).isFalse();
    assertThat(job.spec().name()).isEqualTo("demo");
  }

  @Test
  void givenPreloadOrNot_whenRead_thenTheHeaderOfTheRunSaysWhetherAndWhyNot() {
    assertThat(preload("--preload", "python3", "-u", "train.py")).isEqualTo("on");
    assertThat(preload("--no-preload", "python3", "-u", "train.py")).isEqualTo("off");
    assertThat(preload("--preload", "sh", "train.sh")).isEqualTo("off: sh is no Python");
    assertThat(preload("--preload")).as("the shipped trainer").isEmpty();
  }

  private String preload(String... words) {
    var line = new ArrayList<>(List.of("run"));
    line.addAll(List.of(words));
    return Preload.words(job(line.toArray(String[]::new)).spec().worker());
  }

  @Test
  void givenBackgroundSaves_whenRead_thenOnlyPyTorchScriptsTakeThem() {
    assertThat(job("run", "--background-saves", "sh").spec().worker().environment())
        .containsEntry("MUSTER_BACKGROUND_SAVES", "true");
    assertThatThrownBy(() -> job("run", "--background-saves", "--managed", "sh"))
        .hasMessageContaining("run without --managed");
  }

  @Test
  void givenAFileAndFlags_whenBothSayIt_thenTheFlagWins() throws Exception {
    var file =
        Files.writeString(
            temp.resolve("job.conf"), "muster.job { workers = 8, steps = 20, spares = 0 }");
    var job = job("run", "--config", file.toString(), "--workers", "2");
    assertThat(job.spec().workers()).isEqualTo(2);
    assertThat(job.spec().steps()).isEqualTo(20);
    assertThat(job.spec().spares()).as("said in the file").isZero();
    assertThat(job.shipped()).isTrue();
  }

  @Test
  void givenAnEffectiveJob_whenWrittenAndRead_thenEqual() throws Exception {
    var job = job("run", "--workers", "2", "--", "python", "x.py");
    var folder = new RunFolder(temp);
    Files.writeString(folder.job(), job.text());
    assertThat(JobFile.read(folder, Map.of())).isEqualTo(job);
  }

  @Test
  void givenARunThatIsResumed_whenItsSizeChanges_thenAllElseStays() throws Exception {
    var folder = RunFolder.create(temp.resolve("r1"));
    var former = job("run", "--workers", "4", "--agents", "2", "--apart");
    Files.writeString(folder.job(), former.text());
    Resizing.write(folder, Resizing.job(folder, Map.of("muster.job.workers", "6")));
    var job = JobFile.read(folder, Map.of());
    assertThat(job.spec()).isEqualTo(former.spec().resized(6, 6, 1));
    assertThat(job.settings().agents()).isEqualTo(2);
    assertThat(job.settings().apart()).isTrue();
  }

  @Test
  void givenAgentsFromElsewhere_whenResumed_thenNoneIsStartedHereUnlessAskedFor() throws Exception {
    var folder = RunFolder.create(temp.resolve("r1"));
    Files.writeString(
        folder.job(), job("run", "--nnodes", "2", "--agents", "0", "--no-python", "true").text());
    Resizing.write(folder, Resizing.job(folder, Map.of("muster.job.spares", "0")));
    assertThat(JobFile.read(folder, Map.of()).settings().elsewhere()).isTrue();
    assertThat(JobFile.read(folder, Map.of()).settings().agents()).isEqualTo(2);
    var here = Map.of("muster.agents.elsewhere", "false");
    assertThat(Resizing.job(folder, here).settings().elsewhere()).isFalse();
  }

  @Test
  void givenARunThatIsResumed_whenAnythingElseIsToChange_thenRefused() throws Exception {
    Files.writeString(new RunFolder(temp).job(), job("run").text());
    assertThat(execute("run", "--resume", temp.toString(), "--steps", "9")).isEqualTo(2);
    assertThat(err.toString())
        .contains("cannot change a resumed run's job: key=muster.job.steps file=");
  }

  @Test
  void givenUnreadableData_whenRun_thenExitCode2AndNothingIsWritten() {
    var root = temp.resolve("runs/r1");
    assertThat(
            execute(
                "run", "--data", temp.resolve("none.txt").toString(), "--run-dir", root.toString()))
        .isEqualTo(2);
    assertThat(err.toString()).contains("cannot read the data: file=");
    assertThat(root.getParent()).doesNotExist();
  }

  @Test
  void givenAPortInUse_whenRun_thenExitCode1AndNothingIsWritten() throws Exception {
    var root = temp.resolve("runs/r1");
    try (var taken = new java.net.ServerSocket(0, 1, java.net.InetAddress.getLoopbackAddress())) {
      assertThat(
              execute(
                  "run",
                  "--listen",
                  "127.0.0.1:" + taken.getLocalPort(),
                  "--run-dir",
                  root.toString()))
          .isEqualTo(1);
    }
    assertThat(err.toString()).contains("cannot listen: address=127.0.0.1:");
    assertThat(root.getParent()).doesNotExist();
  }

  @Test
  void givenAnExistingFolder_whenRun_thenExitCode2AndItIsLeftAlone() throws Exception {
    Files.writeString(temp.resolve("mine"), "x");
    assertThat(execute("run", "--run-dir", temp.toString())).isEqualTo(2);
    assertThat(err.toString()).contains("run folder exists");
    assertThat(temp.toFile().list()).containsExactly("mine");
  }

  private JobFile job(String... arguments) {
    var line = MusterCommand.commandLine();
    line.parseArgs(MusterCommand.words(line, arguments));
    RunCommand run = line.getSubcommands().get("run").getCommand();
    return run.job();
  }

  private int execute(String... arguments) {
    var line = MusterCommand.commandLine();
    line.setOut(new PrintWriter(out, true));
    line.setErr(new PrintWriter(err, true));
    return line.execute(
        List.of(arguments).stream().filter(a -> !a.isBlank()).toArray(String[]::new));
  }
}
