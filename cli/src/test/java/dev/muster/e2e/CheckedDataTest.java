package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.suite.RoutineCases;
import java.io.File;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.MethodSource;

/** A recovery continues at its position in the data, or says that it has not. */
@Timeout(Await.TEST_SECONDS)
@Tag("habits")
class CheckedDataTest {
  private static final String KILL = "0@step=10"; // rank 0 reads a stream for all ranks

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  enum Level {
    FUNCTION,
    IN_PLACE,
    FROM_MEMORY,
    FROM_CHECKPOINT
  }

  private FrameworkRuns script(String habit, Level level) {
    var kind = level == Level.FUNCTION ? "function" : "script";
    var runs = new FrameworkRuns(muster, "checked_data.py", habit, kind).withoutSpares();
    var client = Path.of("../python").toAbsolutePath().normalize();
    return switch (level) {
      case FUNCTION ->
          runs.environment("PYTHONPATH", FrameworkRuns.SCRIPTS + File.pathSeparator + client);
      case IN_PLACE -> runs.importing("transformers");
      case FROM_MEMORY -> restarted(runs, 4);
      case FROM_CHECKPOINT -> restarted(runs, 0);
    };
  }

  private static FrameworkRuns restarted(FrameworkRuns runs, int snapshotsEvery) {
    return runs.importing("transformers")
        .restartedAsWhole()
        .flags("-Dmuster.checkpoint.memory-every=" + snapshotsEvery);
  }

  static Stream<Arguments> faults() {
    return Stream.of(Level.values())
        .flatMap(level -> Stream.of("early", "late", "order").map(how -> Arguments.of(level, how)));
  }

  @ParameterizedTest
  @RoutineCases({1, 5, 9, 10})
  @MethodSource("faults")
  void givenDataThatIsOffAfterRecovery_whenItIsReadAgain_thenTheResultIsInDoubt(
      Level level, String fault) {
    var runs = script(fault, level);

    var result = runs.assertInDoubt(runs.elastic(KILL), 1);

    assertThat(result.inDoubt())
        .singleElement()
        .asString()
        .containsPattern("not in the order of the first time.* up to \\d+ samples may be repeated");
  }

  @ParameterizedTest
  @RoutineCases({1, 3})
  @EnumSource
  void givenStreamThatRepeatsItself_whenItIsReadAgain_thenNothingIsReported(Level level) {
    assertExact(script("steady", level));
  }

  @ParameterizedTest
  @RoutineCases({2, 3})
  @EnumSource(names = {"FUNCTION", "IN_PLACE", "FROM_MEMORY"})
  void givenShuffleWithoutSeed_whenItIsReadAgain_thenItHasTheOrderOfTheFirstTime(Level level) {
    var runs = script("unseeded", level);
    var run = runs.elastic(KILL);

    assertThat(runs.assertSucceeded(run, 1).anomalies()).isEmpty();
    assertThat(run.output()).doesNotContain("augmentation");
  }

  @Test
  void givenNamedRunInDoubt_whenItsLineIsRepeated_thenItExitsWithTheSameCode() {
    var name = ProcessTable.unique("doubt");
    var home = muster.directory().resolve("runs").resolve(name);
    var folder = new RunPointer(name, "").nodeFolder(home, new NodeId("n0"));
    var runs = script("order", Level.FUNCTION);

    for (var said : List.of("succeeded, in doubt", "has already succeeded")) {
      var run = runs.node(folder, List.of(KILL), "--name", name, "--node-rank", "0");
      assertThat(run.awaitExit()).as(run.output()).isEqualTo(94);
      assertThat(run.output()).contains(said, "not in the order of the first time");
    }
  }

  @Test
  void givenScriptThatSkipsByItself_whenItResumesFromMemory_thenNoSampleIsSkippedTwice() {
    assertExact(script("own-skip", Level.FROM_MEMORY));
  }

  @Test
  void givenStatefulLoaderWithShuffleBuffer_whenItsRankIsReplaced_thenNoSampleIsLost() {
    assertExact(script("shuffle-buffer", Level.FUNCTION));
  }

  @Test
  void givenGeneratorThatRepeatsLoader_whenRankIsKilled_thenTheOtherKeepsItsProcess() {
    var runs = new FrameworkRuns(muster, "endless_batches.py").withoutSpares();
    assertExact(runs);
    assertThat(runs.processesOf(1)).hasSize(1);
  }

  @Test
  void givenUnseededAugmentation_whenStepsAreRedone_thenOneLineSaysSoWithoutDoubt() {
    var runs = script("augmented", Level.FROM_MEMORY);
    var run = runs.elastic(KILL);

    assertThat(runs.assertSucceeded(run, 1).inDoubt()).isEmpty();
    assertThat(run.output()).containsOnlyOnce("their random augmentation differs");
  }

  private static void assertExact(FrameworkRuns runs) {
    var run = runs.elastic(KILL);
    runs.assertSameAsTorchrun(run);
    var result = runs.assertSucceeded(run, 1);
    assertThat(result.anomalies()).isEmpty();
    assertThat(run.output()).doesNotContain("in doubt", "augmentation");
  }
}
