package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.Programs;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/**
 * {@code --background-saves}, with the commands of docs/guides/background-saves.md as they stand.
 */
@Timeout(Await.TEST_SECONDS)
@Tag("engines")
class BackgroundSavesTest {
  private static final Path HOME = Path.of("..").toAbsolutePath().normalize();
  private static final Pattern WEIGHTS = Pattern.compile("weights of rank \\d: \\w{16}");

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private Path file(String name) {
    return muster.directory().resolve(name);
  }

  private MusterProcess mishaps(String ranks, String argument) {
    muster.environment("PYTHON_EXEC", Libraries.python("pytorch"));
    var script = Torch.script("background/mishaps.py").toString();
    return muster.run("--background-saves", ranks, script, argument);
  }

  @Test
  void givenStalledAndFullStorage_whenRanksFailOrEnd_thenEachFolderIsWholeOrGone() {
    var run = mishaps("--nnodes=2", "fail");
    assertThat(run.awaitExit()).isZero();
    assertThat(run.output())
        .containsPattern("completed \\S+/step-2 from memory")
        .containsPattern("cannot write \\S+/step-3: rank 1 got .*No space left")
        .containsPattern("cannot complete \\S+/step-3 from memory")
        .contains("step-3 is torn", "it overwrites a checkpoint", "it is asynchronous already")
        .doesNotContain("no room", "AssertionError");
    assertThat(file("out/small/.metadata")).isNotEmptyFile();
    assertThat(file("out/step-4").toFile().list())
        .containsExactlyInAnyOrder(".metadata", "__0_0.distcp", "__1_0.distcp");
  }

  @Test
  void givenAsyncSaveOnStalledStorage_whenAHostIsLost_thenItsCopyCompletesTheFolder() {
    var folder = new RunFolder(file(ProcessTable.unique("copies")));
    var line =
        "master --run-dir %s --no-node-trials --workers 2 --background-saves %s %s host"
            .formatted(
                folder.root(), Libraries.python("pytorch"), Torch.script("background/mishaps.py"));
    var master = muster.command(folder, line.split(" "));
    final var kept = join(master, "a");
    var lost = join(master, "b");
    master.awaitEvent("copies.complete");
    assertThat(file("out/step-1/.metadata")).doesNotExist();

    ProcessTable.kill(lost.agentPid("b"));
    ProcessTable.kill(lost.pid());
    master.awaitEvent("node.lost");
    var replacement = join(master, "c");

    assertThat(master.awaitExit()).isZero();
    master.awaitEvent("copies.fetched");
    assertThat(kept.output() + replacement.output())
        .containsPattern("completed \\S+/step-1 from memory");
  }

  /** Starts a node with a memory and a run folder of its own. */
  private MusterProcess join(MusterProcess master, String node) {
    var run = master.folder();
    var port = master.await("its port", () -> RunFiles.read(run.master(), MasterFile.class)).port();
    var folder = new RunFolder(file(node).resolve(run.run().name()));
    var line =
        "agent --join 127.0.0.1:%d --secret %s --run-dir %s --slots 1 --node %s --host %s"
            .formatted(port, run.secret(), folder.root(), node, node);
    return muster.command(folder, line.split(" "));
  }

  @Test
  void givenStalledStorage_whenStopped_thenTheFolderIsFinishedFirst() {
    var run = mishaps("--nproc-per-node=2", "stop");
    assertThat(Await.that(Await.LONG, () -> Files.exists(file("stalled")) || !run.alive()))
        .isTrue();
    assertThat(file("out/step-2/.metadata")).doesNotExist();
    ProcessTable.signal(run.pid(), "TERM");
    assertThat(run.awaitExit()).isEqualTo(143);
    assertThat(run.output()).contains("its last save has reached its folder");
    assertThat(file("out/step-2/.metadata")).isNotEmptyFile();
  }

  @Test
  void givenFsdp_whenKilled_thenItEndsWithTheWeightsOfStockSaves() throws IOException {
    muster.environment("PYTHON_EXEC", Libraries.python("pytorch"));
    assertThat(weights(killed("fsdp_dcp.py"))).hasSize(2).isEqualTo(weights(stock("fsdp_dcp.py")));
  }

  /** The folders are copied to each rank's own memory, so a restart reads the storage. */
  @Test
  void givenElastic_whenKilled_thenItEndsWithTheWeightsOfStockSaves() throws IOException {
    muster.environment("PYTHON_EXEC", Libraries.python("pytorch"));
    var output = type("killed", lineOf("fsdp_dcp.py").replace("run ", "run --elastic "));
    assertThat(output).contains("training resumes after").doesNotContain("leaves a save as it is");
    assertThat(weights(output)).hasSize(2).isEqualTo(weights(stock("fsdp_dcp.py")));
  }

  @Test
  void givenMegatronCore_whenKilled_thenItEndsWithTheWeightsOfStockSaves() throws IOException {
    useGpus();
    assertThat(weights(killed("megatron_gpt.py")))
        .hasSize(2)
        .isEqualTo(weights(stock("megatron_gpt.py")));
  }

  @Test
  void givenTorchtitan_whenKilled_thenItEndsWithTheWeightsOfStockSaves() throws IOException {
    useGpus();
    muster.environment("PYTHONPATH", Torch.script("background").toString());
    muster.environment("HF_HUB_OFFLINE", "1");
    assertThat(type("killed", lineOf("torchtitan.train")))
        .contains("resumed from the snapshot of step")
        .doesNotContain("leaves a save as it is");
    stock("torchtitan.train");
    var last = "/outputs/checkpoint/step-12";
    var compare =
        List.of(
            Libraries.python("pytorch"),
            Torch.script("background/compare.py").toString(),
            file("killed") + last,
            file("stock") + last);
    assertThat(Programs.output(compare, Await.LONG).orElseThrow()).contains("equal: True");
  }

  private void useGpus() {
    EmulatedGpus.environment().forEach(muster::environment);
    muster.environment("PYTHON_EXEC", Libraries.python("megatron"));
    muster.environment("TORCHDYNAMO_DISABLE", "1"); // the emulator runs no Triton
  }

  private String killed(String program) throws IOException {
    var output = type("killed", lineOf(program));
    assertThat(output)
        .containsPattern("muster: loading \\S+ from memory")
        .doesNotContain("leaves a save as it is");
    return output;
  }

  private String stock(String program) throws IOException {
    return type("stock", lineOf(program).replaceAll("--background-saves |--fail \\S+ ", ""));
  }

  private static String lineOf(String program) throws IOException {
    return Files.readAllLines(HOME.resolve("docs/guides/background-saves.md")).stream()
        .filter(line -> line.startsWith("muster run ") && line.contains(program))
        .findFirst()
        .orElseThrow();
  }

  private String type(String folder, String line) throws IOException {
    muster.workIn(Files.createDirectory(file(folder)));
    var words = line.substring("muster run ".length()).replace("examples/", HOME + "/examples/");
    var run = muster.run(words.split(" "));
    assertThat(run.awaitExit()).isZero();
    return run.output();
  }

  private static List<String> weights(String output) {
    return WEIGHTS.matcher(output).results().map(MatchResult::group).sorted().toList();
  }
}
