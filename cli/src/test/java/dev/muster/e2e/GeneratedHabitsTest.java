package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.File;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Seeded scripts on Trainer, Lightning and Accelerate, each with a few habits and three kills. */
@Timeout(Await.TEST_SECONDS)
@Tag("habits")
class GeneratedHabitsTest {
  private static final List<String> POINTS = List.of("forward", "update", "tail");
  private static final List<String> FRAMEWORKS = List.of("transformers", "lightning", "accelerate");
  private static final int KILLS = 3;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  static IntStream seeds() {
    return IntStream.range(0, Integer.getInteger("muster.habits.seeds", 18));
  }

  private static String kill(Random dice, int step) {
    return "%d@%s=%d".formatted(dice.nextInt(2), POINTS.get(dice.nextInt(POINTS.size())), step);
  }

  @ParameterizedTest
  @MethodSource("seeds")
  void givenGeneratedScript_whenRanksAreKilled_thenTheResultIsTorchruns(int seed) {
    var dice = new Random(1_000_003L * seed);
    var kills = IntStream.range(0, KILLS).mapToObj(at -> kill(dice, 2 + 3 * at + dice.nextInt(3)));
    var runs =
        new FrameworkRuns(muster, "generated_habits.py", "" + seed)
            .importing(FRAMEWORKS.get(seed % FRAMEWORKS.size()))
            .withoutSpares()
            .environment(
                "PYTHONPATH",
                FrameworkRuns.SCRIPTS
                    + File.pathSeparator
                    + Path.of("../python/tests").toAbsolutePath().normalize());
    var run = runs.elastic(kills.toArray(String[]::new));
    runs.assertSucceeded(run, KILLS);
    runs.assertSameAsTorchrun(run);
    assertThat(run.output()).doesNotContain("in doubt");
  }
}
