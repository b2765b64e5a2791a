package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Seeded scripts on Trainer, Lightning and Accelerate, each with a few habits and three kills. */
@Timeout(Await.TEST_SECONDS)
@Execution(ExecutionMode.CONCURRENT)
class GeneratedHabitsTest {
  private static final List<String> POINTS = List.of("forward", "update", "tail");
  private static final List<String> FRAMEWORKS = List.of("transformers", "lightning", "accelerate");
  private static final int KILLS = 3;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private final String name = ProcessTable.unique("habits");

  static IntStream seeds() {
    return IntStream.range(3, Integer.getInteger("muster.habits.seeds", 18));
  }

  static IntStream streamSeeds() {
    return IntStream.range(20, 18 + Integer.getInteger("muster.habits.seeds", 18) / 2);
  }

  private static String kill(Random dice, int step) {
    return "%d@%s=%d".formatted(dice.nextInt(2), POINTS.get(dice.nextInt(POINTS.size())), step);
  }

  /** The routine run has each framework and each shape. The part `campaigns` has further seeds. */
  @ParameterizedTest
  @Tag("habits")
  @CsvSource({"0, '', 3", "1, '', 3", "2, '', 3", "18, stream, 3", "19, stream, 3", "32, twice, 7"})
  void givenEachShape_whenRanksAreKilled_thenTheResultIsTorchruns(
      int seed, String shape, int stepsApart) {
    assertExactAfterKills(script(seed, shape), seed, stepsApart);
  }

  @ParameterizedTest
  @Tag("habits")
  @CsvSource({"35, stream", "36, twice"})
  void givenEachShape_whenItIsRequeued_thenTheResultIsTorchruns(int seed, String shape)
      throws IOException {
    assertExactAfterRequeue(seed, shape);
  }

  @ParameterizedTest
  @Tag("campaigns")
  @MethodSource("seeds")
  void givenGeneratedScript_whenRanksAreKilled_thenTheResultIsTorchruns(int seed) {
    assertExactAfterKills(script(seed, ""), seed, 3);
  }

  @ParameterizedTest
  @Tag("campaigns")
  @MethodSource("streamSeeds")
  void givenStream_whenRanksAreKilled_thenTheResultIsTorchruns(int seed) {
    assertExactAfterKills(script(seed, "stream"), seed, 3);
  }

  @ParameterizedTest
  @Tag("campaigns")
  @ValueSource(ints = {30, 31})
  void givenTwoTrainings_whenRanksAreKilledInBoth_thenTheResultIsTorchruns(int seed) {
    assertExactAfterKills(script(seed, "twice"), seed, 7);
  }

  @ParameterizedTest
  @Tag("campaigns")
  @CsvSource({"33, stream", "34, stream", "37, twice"})
  void givenNamedRun_whenItIsRequeuedWithoutItsRunFolder_thenTheResultIsTorchruns(
      int seed, String shape) throws IOException {
    assertExactAfterRequeue(seed, shape);
  }

  private void assertExactAfterRequeue(int seed, String shape) throws IOException {
    var runs = script(seed, shape + " requeued");
    var first = node(runs);
    var stopping = muster.directory().resolve("stopping");
    first.await("the step of the stop", () -> Optional.of(stopping).filter(Files::exists));
    ProcessTable.signal(first.pid(), "TERM");
    first.await("the stop", () -> Optional.of(first.output()).filter(all -> all.contains("TERM")));
    Files.createFile(muster.directory().resolve("stopped"));
    assertThat(first.awaitExit()).as(first.output()).isEqualTo(143);
    Files.move(muster.directory().resolve("runs"), muster.directory().resolve("former-host"));

    var second = node(runs);

    runs.assertSameAsTorchrun(second);
    assertThat(second.output()).contains("the run is resumed").doesNotContain("in doubt");
  }

  private MusterProcess node(FrameworkRuns runs) {
    var flags = "--name " + name + " --checkpoints saved --node-rank 0 --listen 127.0.0.1:0";
    var home = muster.directory().resolve("runs").resolve(name);
    return runs.node(new RunPointer(name, "").nodeFolder(home, new NodeId("n0")), flags.split(" "));
  }

  private FrameworkRuns script(int seed, String shapes) {
    var habits = Path.of("../python/tests").toAbsolutePath().normalize();
    return new FrameworkRuns(muster, "generated_habits.py", (seed + " " + shapes).split(" "))
        .importing(FRAMEWORKS.get(seed % FRAMEWORKS.size()))
        .withoutSpares()
        .environment("PYTHONPATH", FrameworkRuns.SCRIPTS + File.pathSeparator + habits);
  }

  private static void assertExactAfterKills(FrameworkRuns runs, int seed, int stepsApart) {
    var dice = new Random(1_000_003L * seed);
    var kills =
        IntStream.range(0, KILLS).mapToObj(at -> kill(dice, 2 + stepsApart * at + dice.nextInt(3)));
    var run = runs.elastic(kills.toArray(String[]::new));
    runs.assertSucceeded(run, KILLS);
    runs.assertSameAsTorchrun(run);
    assertThat(run.output()).doesNotContain("in doubt");
  }
}
