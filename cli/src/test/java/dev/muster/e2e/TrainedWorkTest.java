package dev.muster.e2e;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import dev.muster.suite.RoutineCases;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** The rule for resuming in real runs: the newest sound state wins, or the run keeps everything. */
@Tag("resumes")
@Timeout(Await.TEST_SECONDS)
@Execution(ExecutionMode.CONCURRENT)
class TrainedWorkTest {
  private static final Path SCRIPT = Torch.script("resume_rule.py");
  private static final int STEPS = 24;
  private static final Duration KILL_WAIT = Duration.ofSeconds(15);
  private static final String SECRET = "argument-that-is-a-secret";

  /** The result of an undisturbed run of each kind of script. */
  private static final Map<String, String> UNDISTURBED = new HashMap<>();

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private String flag = "--nnodes=1";
  private String kind = "adam";
  private RunFolder host; // each start has a new one, as after a requeue
  private int stepsBefore; // lines of the file `steps` before the newest start

  private Path file(String name) {
    return muster.directory().resolve(name);
  }

  private String python() {
    return Libraries.python(kind.matches("trainer|lightning") ? "frameworks" : "pytorch");
  }

  private MusterProcess start(String mishap, String hold, String... flags) throws IOException {
    stepsBefore = Files.exists(file("steps")) ? Files.readAllLines(file("steps")).size() : 0;
    muster.environment("PYTHON_EXEC", python());
    muster.environment("MISHAP", mishap);
    muster.environment("HOLD", hold);
    var words = new ArrayList<>(List.of("run", "--name", "job", "--checkpoints", "saved", flag));
    words.addAll(List.of("--nproc-per-node", "2", "--spares", "0"));
    words.add("-Dmuster.checkpoint.memory-every=4");
    words.addAll(List.of(flags));
    words.addAll(List.of(SCRIPT.toString(), kind, SECRET));
    host = new RunFolder(file(ProcessTable.unique("host")));
    words.addAll(1, List.of("--run-dir", host.root() + "/job"));
    return muster.command(host, words.toArray(String[]::new));
  }

  /** Returns the last step that was trained. */
  private int stopsAt(String hold) throws Exception {
    return stopsAt(hold, flag.equals("--elastic") ? "job.draining" : "job.ending");
  }

  /** The step lasts until this event. */
  private int stopsAt(String hold, String event) throws Exception {
    var run = start("", hold);
    Await.that(Await.LONG, () -> Files.exists(file("held")) || !run.alive());
    ProcessHandle.of(run.pid()).orElseThrow().destroy();
    if (!hold.equals("after")) {
      Await.that(Await.LONG, () -> hasHappened(event) || !run.alive());
      Files.delete(file("held"));
    }
    assertThat(run.awaitExit()).as(run.output()).isEqualTo(143);
    Files.deleteIfExists(file("held"));
    return steps().getLast();
  }

  private boolean hasHappened(String event) throws IOException {
    try (var nodes = Files.list(host.root().resolve("job/nodes"))) {
      for (var events : nodes.map(node -> node.resolve("job/events.jsonl")).toList()) {
        if (Files.readString(events).contains(event)) {
          return true;
        }
      }
      return false;
    }
  }

  /** Returns the steps of the newest start. */
  private List<Integer> steps() throws IOException {
    var lines = Files.readAllLines(file("steps"));
    return lines.stream().skip(stepsBefore).map(Integer::valueOf).toList();
  }

  private List<String> checkpoints() throws IOException {
    try (var paths = Files.find(file("saved"), 2, (path, _) -> path.endsWith("manifest.json"))) {
      return paths.map(path -> path.getParent().getFileName().toString()).sorted().toList();
    }
  }

  /** Trains as torchrun does, and returns whether the script has reached its end. */
  private boolean withoutMuster(Path folder, int diesAt) throws IOException {
    var command = List.of("" + SCRIPT, kind, SECRET);
    var packages = Path.of("../python").toAbsolutePath().toString();
    var variables = Map.of("PYTHON_EXEC", python(), "PYTHONPATH", packages, "DIE", "" + diesAt);
    var log = Files.createDirectories(folder).resolve("torchrun.log");
    return ForkedTorchrun.run(Imports.of(SCRIPT, command), variables, 2, command, log);
  }

  private String undisturbed() throws IOException {
    if (!UNDISTURBED.containsKey(kind)) {
      assertThat(withoutMuster(file("undisturbed"), 0)).isTrue();
      UNDISTURBED.put(kind, Files.readString(file("undisturbed/result")));
    }
    return UNDISTURBED.get(kind);
  }

  private String assertContinuesAfter(int step, String mishap, String... flags) throws Exception {
    var run = start(mishap, "", flags);
    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(steps())
        .as(run.output())
        .isEqualTo(IntStream.rangeClosed(step + 1, STEPS).boxed().toList());
    assertThat(Files.readString(file("result"))).isEqualTo(undisturbed());
    return run.output();
  }

  private String assertRefuses(int code, String mishap) throws IOException {
    var before = checkpoints();
    var run = start(mishap, "");
    assertThat(run.awaitExit()).as(run.output()).isEqualTo(code);
    assertThat(steps()).isEmpty();
    assertThat(checkpoints()).isNotEmpty().containsAll(before);
    return run.output();
  }

  @ParameterizedTest
  @ValueSource(strings = {"--nnodes=1", "--elastic"})
  void givenLoadsThatAllFail_thenTheRunKeepsEverything_andOneFailureCostsNothing(String flag)
      throws Exception {
    this.flag = flag;
    int first = stopsAt("5");
    int second = stopsAt("13");

    assertThat(assertRefuses(93, "load-fails"))
        .contains("cannot resume from step " + second, "loading step " + first + " has raised");
    assertThat(assertRefuses(93, "load-times-out")).doesNotContain("loading step " + first + " ");
    assertContinuesAfter(second, "once-load-fails once-load-times-out");
  }

  @ParameterizedTest
  @ValueSource(strings = {"--nnodes=1", "--elastic"})
  void givenNewestStateThatNeverLoads_thenTheOlderOneResumes(String flag) throws Exception {
    this.flag = flag;
    int first = stopsAt("5");
    int second = stopsAt("13");

    assertContinuesAfter(first, "load-of-" + second + "-fails");
  }

  @Test
  @Tag("gate")
  void givenEditOrMissingShards_thenTheRunRefuses_andResumesOnceThatIsUndone() throws Exception {
    int step = stopsAt("9");
    assertThat(assertRefuses(93, "added-module")).contains("helper.weight", "rewind job --to 0");
    assertThat(assertRefuses(93, "unwrapped")).contains("now runs without Muster's state");

    Path shard;
    try (var files = Files.newDirectoryStream(file("saved/step-" + step), "*.safetensors")) {
      shard = files.iterator().next();
    }
    Files.move(shard, file("hidden"));
    assertThat(assertRefuses(93, "")).contains("cannot be read from storage");
    Files.move(file("hidden"), shard);

    assertContinuesAfter(step, "");
  }

  @ParameterizedTest
  @ValueSource(strings = {"--nnodes=1", "--elastic"})
  void givenStopAfterTheLoop_thenTheTrainingIsNotRepeated(String flag) throws Exception {
    this.flag = flag;
    stopsAt("after");

    assertContinuesAfter(STEPS, "");
  }

  @Test
  void givenStepThatOutlastsTheStop_thenTheSnapshotBeforeItIsStored() throws Exception {
    flag = "--elastic";
    stopsAt("5", "job.ending");

    assertContinuesAfter(4, "");
  }

  /** The stop plans with more time than scancel leaves, and has to store step 4 long before. */
  private MusterProcess stopsInLongStep() throws IOException {
    var run = start("", "6", "-Dmuster.job.stop-within=115s");
    Await.that(Await.LONG, () -> Files.exists(file("held")) || !run.alive());
    ProcessTable.signal(run.pid(), "TERM");
    var manifest = file("saved/step-4/manifest.json");
    assertThat(Await.that(KILL_WAIT, () -> Files.exists(manifest))).as(run.output()).isTrue();
    assertThat(run.alive()).as(run.output()).isTrue();
    return run;
  }

  @ParameterizedTest
  @ValueSource(strings = {"--nnodes=1", "--elastic"})
  void givenLongStepThatEndsWithinTheStop_thenItIsStoredToo(String flag) throws Exception {
    this.flag = flag;
    var run = stopsInLongStep();
    Files.delete(file("held"));

    assertThat(run.awaitExit()).as(run.output()).isEqualTo(143);
    assertThat(checkpoints()).containsExactly("step-4", "step-" + steps().getLast());
    assertThat(run.output()).doesNotContain("lost", "cannot");
  }

  @ParameterizedTest
  @ValueSource(strings = {"--nnodes=1", "--elastic"})
  void givenKillEarlyInTheStop_whenTheStepIsLong_thenTheSnapshotBeforeItIsStored(String flag)
      throws Exception {
    this.flag = flag;
    stopsInLongStep().close();
    try (var nodes = Files.list(host.root().resolve("job/nodes"))) {
      for (var node : nodes.toList()) {
        new RunFolder(node.resolve("job")).sharedOfAllHosts().forEach(Folders::delete);
      }
    }
    Files.delete(file("held"));

    assertContinuesAfter(4, "");
  }

  @Test
  void givenSnapshotWithoutRoom_thenOnlyThatOneIsSkipped() throws Exception {
    var run = start("once-save-fails", "", "--fail", "rank=1@step=19");

    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(run.output())
        .contains("cannot take a snapshot of step 8", "resumed from the snapshot of step 16");
  }

  @ParameterizedTest
  @ValueSource(strings = {"adam-own", "sgd-own"})
  void givenLoopThatLoadsItsOwnCheckpoint_thenTheNewerStateWinsEachTime(String kind)
      throws Exception {
    this.kind = kind;
    int first = stopsAt("9");
    stopsAt("12");
    assertThat(steps().getFirst()).isEqualTo(first + 1);
    assertThat(withoutMuster(muster.directory(), 20)).isFalse();

    assertThat(assertContinuesAfter(16, "")).contains("the script's own checkpoint is newer");
  }

  @ParameterizedTest
  @RoutineCases(1)
  @CsvSource({"adam-own, --nnodes=1", "trainer, --elastic"})
  void givenRewind_whenTheScriptWouldLoadItsLaterCheckpoint_thenTheRunRefuses(
      String kind, String flag) throws Exception {
    this.kind = kind;
    this.flag = flag;
    int step = stopsAt("9");
    assertThat(withoutMuster(muster.directory(), 20)).isFalse();
    var rewind = muster.command(host, "checkpoints", "rewind", "saved", "--to=" + step);
    assertThat(rewind.awaitExit()).as(rewind.output()).isZero();

    assertThat(assertRefuses(2, "")).contains("rewound to step " + step);
    Files.deleteIfExists(file("epoch-2.pt"));
    IntStream.rangeClosed(step + 1, STEPS)
        .mapToObj(each -> file("out/checkpoint-" + each))
        .filter(Files::exists)
        .forEach(Folders::delete);
    assertContinuesAfter(step, "");
  }

  @ParameterizedTest
  @RoutineCases({1, 4})
  @CsvSource({
    "trainer, --nnodes=1",
    "trainer, --elastic",
    "lightning, --nnodes=1",
    "lightning, --elastic"
  })
  void givenTrainerThatWentOnUnderTorchrun_thenItsNewerCheckpointWins(String kind, String flag)
      throws Exception {
    this.flag = flag;
    this.kind = kind;
    int step = stopsAt("5");
    // Under torchrun, Lightning would repeat the epoch's batches after a resume in mid-epoch.
    Files.deleteIfExists(file("out/checkpoint-" + step + ".ckpt"));
    try (var files = Files.find(file("saved"), 4, (_, file) -> file.isRegularFile())) {
      assertThat(files)
          .allSatisfy(file -> assertThat(file).content(ISO_8859_1).doesNotContain(SECRET));
    }
    assertThat(withoutMuster(muster.directory(), 18)).isFalse();

    assertContinuesAfter(16, "");
  }

  @ParameterizedTest
  @RoutineCases({1, 2, 5})
  @CsvSource({
    "adam-own, --nnodes=1",
    "trainer, --elastic",
    "trainer, --nnodes=1",
    "lightning, --elastic",
    "lightning, --nnodes=1"
  })
  void givenOwnCheckpointsThatWereSetBack_thenTheRunNamesBothWaysOn(String kind, String flag)
      throws Exception {
    this.kind = kind;
    this.flag = flag;
    final int step = stopsAt("17");
    Files.deleteIfExists(file("epoch-2.pt"));
    IntStream.rangeClosed(9, STEPS)
        .mapToObj(
            each -> file("out/checkpoint-" + each + (kind.equals("lightning") ? ".ckpt" : "")))
        .filter(Files::exists)
        .forEach(Folders::delete);

    assertThat(assertRefuses(2, "")).contains("to step 8", "muster checkpoints rewind");
    assertContinuesAfter(step, "", "--accept-changes");
  }
}
