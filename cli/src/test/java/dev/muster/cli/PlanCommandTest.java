package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.planner.ClusterSpec;
import dev.muster.planner.MeasuredCluster;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.EventLog;
import dev.muster.protocol.run.RunFolder;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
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

@Tag("slow")
@Tag("gate")
class PlanCommandTest {
  private static final String MODEL =
      """
      {"model_type": "gpt2", "n_embd": 768, "n_layer": 12, "n_head": 12, "vocab_size": 50257,
       "n_positions": 1024}
      """;

  @TempDir Path temp;
  private final StringWriter out = new StringWriter();
  private final StringWriter err = new StringWriter();

  @ParameterizedTest
  @CsvSource({
    "lama3-70b, 64xH100, 2, did you mean llama3-70b?",
    "llama3-405b, 2xH100, 1, does not fit on 2xH100 with a batch of 64; nearest that does: 112x",
    "llama3-70b, 0xH100, 2, expected NUMBERxKIND",
  })
  void givenWhatCannotBe_whenPlanned_thenOneSentenceSaysWhatWould(
      String model, String gpus, int code, String message) {
    assertThat(plan(model, gpus)).isEqualTo(code);
    assertThat(err.toString()).startsWith("muster: ").contains(message).doesNotContain("\tat ");
    assertThat(out.toString()).isEmpty();
  }

  @Test
  void givenAFileAsEditorsSaveIt_whenPlanned_thenAsTheCleanOne() throws Exception {
    var file = temp.resolve("config.json");
    Files.writeString(file, MODEL);
    assertThat(plan(file.toString(), "8xA100")).isZero();
    var clean = out.toString();
    assertThat(clean).contains("on 8 A100");
    out.getBuffer().setLength(0);
    Files.writeString(file, "\uFEFF" + MODEL.replace("\n", "\r\n"));
    assertThat(plan(file.toString(), "8xA100")).as("%s", err).isZero();
    assertThat(out.toString()).isEqualTo(clean);
    Files.writeString(file, MODEL, StandardCharsets.UTF_16);
    assertThat(plan(file.toString(), "8xA100")).isEqualTo(ExitCodes.USAGE);
    assertThat(err.toString()).contains(file + ":1: the file is not UTF-8 text");
  }

  @Test
  void givenALayoutOfTheUsers_whenPlanned_thenItAloneIsShownOrOneSentenceSaysWhatWouldDo() {
    assertThat(plan("llama3-8b", "64xH100", "--mesh", "pp=2,dp,tp=4")).as("%s", err).isZero();
    assertThat(out.toString()).contains("tp4 pp2 dp8").doesNotContain("tp8").doesNotContain("pp1");
    assertThat(plan("llama3-8b", "64xH100", "--mesh", "dp,tp=64")).isEqualTo(ExitCodes.USAGE);
    assertThat(err.toString())
        .isEqualToIgnoringNewLines("muster: 32 heads cannot be cut equally by tp=64; 32 would do");
  }

  @Test
  void givenTooFewGpus_whenTheirHostHasRoom_thenStatesLieThereAndTheFailuresOfUsersCount() {
    assertThat(plan("gpt3-13b", "1xV100", "--failures", "1000")).as("%s", err).isZero();
    assertThat(out.toString())
        .contains("GPU memory is too small (nearest that does: 8xV100)")
        .contains("optimizer offloaded")
        .contains("loses a GPU every 24.0 h");
  }

  @Test
  void givenAMeasuredCluster_whenPlanned_thenItsFileSaysOnWhat() throws Exception {
    var card = new ClusterSpec("X core", 2.5e9, 8L << 30, 1e10, 5e9, 6e8, 4, 32L << 30, 5e9, true);
    var file = temp.resolve("cluster.conf");
    Files.writeString(file, new MeasuredCluster(card, card.memoryRate(), 200e-6, 100e-6, 1).text());
    assertThat(muster("plan", "--model", "gpt2-small", "--cluster", file.toString()))
        .as("%s", err)
        .isZero();
    assertThat(out.toString()).contains("on 4 × X core: 1024 sequences").contains("dp4");
    assertThat(plan("gpt2-small", "8x" + file)).as("%s", err).isZero();
    assertThat(out.toString()).contains("on 8 × X core: 64 sequences");
  }

  @ParameterizedTest
  @CsvSource({
    "--batch=3, nothing to plan: name a model with --model",
    "--without=n3, --without and --interconnect apply to a run: specify it with --run",
    "--cluster=none.conf --model=gpt2-xl, no such file: file=none.conf",
    "--model=gpt2-xl, no hardware specified: use --gpus 64xH100",
    "none.py, no such file",
  })
  void givenFlagsThatSayTooLittle_whenPlanned_thenOneSentenceSaysWhatIsMissing(
      String flags, String message) {
    var words = new ArrayList<>(List.of("plan"));
    words.addAll(List.of(flags.split(" ")));
    if (flags.equals("none.py")) {
      words.addAll(1, List.of("--cluster", temp.resolve("none").toString()));
    }
    assertThat(muster(words.toArray(String[]::new))).isEqualTo(ExitCodes.USAGE);
    assertThat(err.toString()).startsWith("muster: ").contains(message);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "n_layer|n_lyaer|has n_lyaer: did you mean n_layer?",
        "n_positions|n_postions|did you mean n_positions?",
        "768|\"76B\"|n_embd of the model must be a whole number",
        "768|770|a width of 770 does not divide into 12 heads"
      })
  void givenATypingErrorInAModel_whenPlanned_thenOneSentenceNamesIt(
      String right, String wrong, String message) throws Exception {
    Files.writeString(temp.resolve("config.json"), MODEL.replace(right, wrong));
    assertThat(plan(temp.toString(), "8xA100")).isEqualTo(ExitCodes.USAGE);
    assertThat(err.toString()).contains(message).hasLineCount(1);
  }

  @Test
  void givenMoreCopiesThanSequences_whenPlanned_thenOneSentenceSaysWhichBatchWouldDo() {
    assertThat(plan("llama3-8b", "256xH100", "--mesh", "dp,tp=2")).isNotZero();
    assertThat(plan("gpt2-xl", "4096xH100")).isNotZero();
    assertThat(err.toString())
        .hasLineCount(2)
        .contains("a batch of 64 is smaller than the 128 replicas; 128 would do")
        .contains("25 heads and 48 layers on 4096 GPUs need at least 128 replicas");
  }

  @Test
  void givenAMeshWithSequencesAndExperts_whenPlanned_thenAllItsAxesCount() {
    assertThat(plan("mixtral-8x7b", "64xH100", "--mesh", "pp=4,dp,ep=4,cp=2"))
        .as("%s", err)
        .isZero();
    assertThat(out.toString().lines().filter(line -> line.contains("micro-batch")))
        .isNotEmpty()
        .allMatch(line -> line.contains("tp1 cp2 pp4 dp8 ep4"));
    assertThat(out.toString())
        .contains("communication within layers")
        .containsPattern("by stage:( [0-9.]+){4}");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "mixtral-8x7b|--mesh tp=4,pp=8,ep=8 --chunks 2|tp4 pp8 dp2 ep8, micro-batch 2, 2 chunks",
        "llama3-8b|--mesh dp,dp_shard=8|ZeRO 3",
        "llama3-8b|--mesh dp|assumes PyTorch's",
        "llama3-8b|--mesh dp --framework megatron|assumes Megatron's",
        "gpt2-xl|--mesh dp --zero 2|ZeRO 2",
      })
  void givenHowAProgramRuns_whenPlanned_thenItsLayoutAndKernelsAreShown(
      String model, String flags, String shown) {
    assertThat(plan(model, "64xH100", flags.split(" "))).as("%s", err).isZero();
    assertThat(out.toString()).contains(shown);
  }

  @Test
  void givenATimedStep_whenItsLayoutIsPlanned_thenItTakesThatLong() throws Exception {
    var file =
        Files.writeString(
            temp.resolve("steps.csv"), "batch,micro-batch,tp,pp,dp,ms\n64,1,1,1,64,750\n");
    assertThat(plan("gpt2-xl", "64xA100", "--mesh", "dp", "--timed", "" + file))
        .as("%s", err)
        .isZero();
    assertThat(out.toString()).containsPattern("0.750 .* dp64, micro-batch 1, ZeRO 1");
  }

  @Test
  void givenARunThatFailedTwiceADay_whenTwiceItsGpusArePlanned_thenTheyFailTwiceAsOften()
      throws Exception {
    var run = new RunFolder(temp);
    Files.writeString(run.job(), "");
    try (var log = EventLog.open(run.events())) {
      log.append(new Event(0, "generation.formed", "", Map.of("workers", 4)));
      log.append(new Event(1, "recovery.done", "", Map.of("totalMs", 1000)));
      log.append(new Event(2, "recovery.done", "", Map.of("totalMs", 3000)));
      log.append(new Event(86_400_000, "job.ending", "", Map.of()));
      log.append(new Event(986_400_000, "job.reopened", "", Map.of()));
    }
    assertThat(plan("gpt2-xl", "8xA100", "--failures-of", "" + temp)).as("%s", err).isZero();
    assertThat(out.toString()).contains("2 in 4.00 rank-days", "loses a GPU every 6.0 h");
  }

  private int muster(String... arguments) {
    var line = MusterCommand.commandLine();
    line.setOut(new PrintWriter(out, true));
    line.setErr(new PrintWriter(err, true));
    return line.execute(arguments);
  }

  private int plan(String model, String gpus, String... more) {
    var arguments = new ArrayList<>(List.of("plan", "--model", model, "--gpus", gpus));
    arguments.addAll(List.of("--batch", "64"));
    arguments.addAll(List.of(more));
    return muster(arguments.toArray(String[]::new));
  }
}
