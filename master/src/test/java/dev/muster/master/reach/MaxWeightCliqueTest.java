package dev.muster.master.reach;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.BitSet;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Tag("slow")
class MaxWeightCliqueTest {
  private static final BitSet NOBODY = new BitSet();

  private static BitSet[] nothingApart(int size) {
    return IntStream.range(0, size).mapToObj(_ -> new BitSet()).toArray(BitSet[]::new);
  }

  private static void apart(BitSet[] ways, int one, int other) {
    ways[one].set(other);
    ways[other].set(one);
  }

  private static long[] equal(int size) {
    var weights = new long[size];
    Arrays.fill(weights, 1);
    return weights;
  }

  private static long weight(long[] weights, BitSet set) {
    return set.stream().mapToLong(each -> weights[each]).sum();
  }

  private static boolean together(BitSet[] ways, BitSet set) {
    return set.stream().noneMatch(each -> ways[each].intersects(set));
  }

  /** Against all sets there are. */
  @RepeatedTest(300)
  void givenAnyPairs_whenChosen_thenNoSetIsHeavier(RepetitionInfo info) {
    var random = new Random(info.getCurrentRepetition());
    int size = 1 + random.nextInt(12);
    var ways = nothingApart(size);
    double density = random.nextDouble();
    for (int one = 0; one < size; one++) {
      for (int other = 0; other < one; other++) {
        if (random.nextDouble() < density) {
          apart(ways, one, other);
        }
      }
    }
    var weights = random.longs(size, 1, 5).toArray();

    var chosen = MaxWeightClique.of(weights, ways, NOBODY);

    long best =
        IntStream.range(0, 1 << size)
            .mapToObj(bits -> BitSet.valueOf(new long[] {bits}))
            .filter(set -> together(ways, set))
            .mapToLong(set -> weight(weights, set))
            .max()
            .orElseThrow();
    assertThat(together(ways, chosen)).isTrue();
    assertThat(weight(weights, chosen)).as("seed %s", info.getCurrentRepetition()).isEqualTo(best);
  }

  @Test
  void givenOneThatIsKept_whenItIsApartFromAllOthers_thenItIsAlone() {
    var ways = nothingApart(4);
    apart(ways, 0, 1);
    apart(ways, 0, 2);
    apart(ways, 0, 3);
    assertThat(MaxWeightClique.of(equal(4), ways, NOBODY))
        .isEqualTo(BitSet.valueOf(new long[] {0b1110}));
    assertThat(MaxWeightClique.of(equal(4), ways, BitSet.valueOf(new long[] {1})))
        .isEqualTo(BitSet.valueOf(new long[] {1}));
  }

  /** Where no search can be complete. */
  @Test
  @Timeout(20)
  void givenAThousandMachines_whenTheyFallApart_thenTheLargerPartIsFound() {
    int size = 1_000;
    var halves = nothingApart(size);
    for (int one = 0; one < 400; one++) {
      for (int other = 400; other < size; other++) {
        apart(halves, one, other);
      }
    }
    assertThat(MaxWeightClique.of(equal(size), halves, NOBODY).stream().boxed())
        .containsExactlyElementsOf(IntStream.range(400, size).boxed().toList());

    var random = new Random(7);
    var scattered = nothingApart(size);
    for (int pair = 0; pair < 20_000; pair++) {
      int one = random.nextInt(size);
      apart(scattered, one, (one + 1 + random.nextInt(size - 1)) % size);
    }
    var chosen = MaxWeightClique.of(equal(size), scattered, NOBODY);
    assertThat(together(scattered, chosen)).isTrue();
    assertThat(IntStream.range(0, size).filter(each -> !chosen.get(each)))
        .allMatch(each -> scattered[each].intersects(chosen));
    assertThat(chosen.cardinality()).isGreaterThan(size / 41); // as Turan's bound has it
  }
}
