package dev.muster.collectives.compress;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.collectives.Communicator;
import dev.muster.collectives.Groups;
import dev.muster.collectives.RankThreads;
import dev.muster.collectives.local.LocalGroups;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Tag("slow")
@Tag("gate")
class SignedMeanTest {
  private static final int STEPS = 20;

  /** What one rank saw in one step. */
  private record Seen(float[] values, float[] own, float[] owned, float[] mean) {}

  private static float[] drawn(int rank, int step, int elements) {
    var random = new SplittableRandom(31L * step + rank);
    var values = new float[elements];
    for (int i = 0; i < elements; i++) {
      values[i] = (float) (random.nextGaussian() * (1 + i % 7) + 0.3);
    }
    return values;
  }

  /** All steps of one rank; the errors go through memory of their own, as in a checkpoint. */
  private static List<Seen> rank(Communicator group, int elements, int steps) {
    try (var arena = Arena.ofConfined()) {
      var part = SignedMean.Part.of(elements, group.rank(), group.worldSize());
      var seen = new ArrayList<Seen>();
      var errors = SignedMean.Errors.none(elements, part, arena);
      for (int step = 0; step < steps; step++) {
        var values = arena.allocate(4L * elements, 64);
        float[] drawn = drawn(group.rank(), step, elements);
        MemorySegment.copy(drawn, 0, values, JAVA_FLOAT, 0, elements);
        var next = SignedMean.Errors.none(elements, part, arena);
        var before = new Seen(drawn, floats(errors.own()), floats(errors.owned()), null);
        new SignedMean(group, elements).run(values, errors, next);
        assertThat(floats(errors.own())).as("errors so far stay").isEqualTo(before.own);
        seen.add(new Seen(drawn, before.own, before.owned, floats(values)));
        errors = next;
      }
      seen.add(new Seen(null, floats(errors.own()), floats(errors.owned()), null));
      return seen;
    }
  }

  private static float[] floats(MemorySegment memory) {
    return memory.toArray(JAVA_FLOAT);
  }

  private static List<List<Seen>> play(int worldSize, int elements) {
    var spec = new Groups.Spec(Path.of("memory"), "dp", 1, worldSize, 0, 1 << 20);
    try (var threads = new RankThreads(new LocalGroups())) {
      return threads.run(spec, group -> rank(group, elements, STEPS));
    }
  }

  /** In float64: signs, as long together as each 1,024 elements; what is left stays in values. */
  private static double[] signs(double[] values) {
    var signs = new double[values.length];
    for (int from = 0; from < values.length; from += 1024) {
      int to = Math.min(values.length, from + 1024);
      double size =
          Math.sqrt(Arrays.stream(values, from, to).map(x -> x * x).average().orElseThrow());
      for (int i = from; i < to; i++) {
        signs[i] = values[i] < 0 ? -size : size;
        values[i] -= signs[i];
      }
    }
    return signs;
  }

  private static double[] sum(float[] values, float[] errors) {
    var sum = new double[values.length];
    Arrays.setAll(sum, i -> values[i] + (double) errors[i]);
    return sum;
  }

  @ParameterizedTest
  @CsvSource({"1,100", "2,5000", "3,5000", "4,1024", "3,9216"})
  void givenAnyRanks_whenExchanged_thenMeansAndErrorsAreThoseOfTheFormula(
      int worldSize, int elements) {
    var ranks = play(worldSize, elements);
    for (int step = 0; step < STEPS; step++) {
      var mean = new double[elements];
      for (int rank = 0; rank < worldSize; rank++) {
        var seen = ranks.get(rank).get(step);
        double[] left = sum(seen.values, seen.own);
        double[] signs = signs(left);
        for (int i = 0; i < elements; i++) {
          mean[i] += signs[i] / worldSize;
        }
        assertNear(ranks.get(rank).get(step + 1).own, left);
      }
      for (int rank = 0; rank < worldSize; rank++) {
        var part = SignedMean.Part.of(elements, rank, worldSize);
        for (long i = part.from(); i < part.to(); i++) {
          mean[(int) i] += ranks.get(rank).get(step).owned[(int) (i - part.from())];
        }
      }
      double[] expected = signs(mean);
      for (var rank : ranks) {
        assertNear(rank.get(step).mean, expected);
        assertThat(rank.get(step).mean).as("all ranks").isEqualTo(ranks.getFirst().get(step).mean);
      }
    }
  }

  private static void assertNear(float[] actual, double[] expected) {
    for (int i = 0; i < expected.length; i++) {
      assertThat((double) actual[i]).as("element %d", i).isCloseTo(expected[i], within(2e-5));
    }
  }

  @Test
  void givenManySteps_whenAllMeansAreAdded_thenOnlyWhatIsInTheErrorsIsMissing() {
    int elements = 5000;
    var ranks = play(3, elements);
    for (int i = 0; i < elements; i++) {
      double truth = 0;
      double sum = 0;
      for (int step = 0; step < STEPS; step++) {
        sum += ranks.getFirst().get(step).mean[i];
        for (var rank : ranks) {
          truth += rank.get(step).values[i] / 3.0;
        }
      }
      for (int rank = 0; rank < 3; rank++) {
        var last = ranks.get(rank).getLast();
        var part = SignedMean.Part.of(elements, rank, 3);
        sum += last.own[i] / 3.0;
        sum += i >= part.from() && i < part.to() ? last.owned[(int) (i - part.from())] : 0;
      }
      assertThat(sum).as("element %d", i).isCloseTo(truth, within(2e-3));
    }
  }
}
