package dev.muster.simulator.mutation;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Each planted bug is found by random drills, and few faults are enough to show it. Some that are
 * found soon, each by another check; {@code -Dmuster.mutations=all} plants all of them, another
 * value those with it in their name, and both shrink the plans as far as they go.
 */
@Tag("slow")
class MutationTest {
  private static final String WHICH = System.getProperty("muster.mutations", "");
  private static final boolean WHOLE = WHICH.equals("all");
  private static final Set<String> SOON =
      Set.of(
          "generations do not grow", // generations-grow
          "a group ends with its first acknowledgement", // committed-steps-kept
          "nobody needs the state", // restored-as-named
          "starting workers are not counted", // launches-needed
          "a newcomer cut short claims the state", // state-is-passed
          "what beats changed is not in the journal", // a replay decided otherwise
          "only the first node hears of a group", // the job ended
          "lost workers are not replaced", // the healthy core does not go on
          "a master that was cut off goes on sending orders"); // one-master-orders
  private static final int SEEDS = 200;
  private static final int FAULTS = 5;

  @TempDir private Path folder;

  static List<Mutation> some() {
    var all =
        Stream.concat(Mutations.FOUND.stream(), Mutations.FOUND_WITH_SEVERAL_MASTERS.stream())
            .toList();
    if (!WHICH.isEmpty() && !WHOLE) {
      return Stream.concat(all.stream(), Mutations.UNNOTICED.stream())
          .filter(mutation -> mutation.name().contains(WHICH))
          .toList();
    }
    var some = all.stream().filter(m -> WHOLE || SOON.contains(m.name())).toList();
    assertThat(some).hasSizeGreaterThanOrEqualTo(SOON.size());
    return some;
  }

  @ParameterizedTest
  @MethodSource("some")
  void givenAPlantedBug_whenRandomDrillsArePlayed_thenItIsFoundAndShrunk(Mutation mutation)
      throws IOException, ReflectiveOperationException {
    try (var mutant = Mutant.of(mutation, folder)) {
      boolean masters = Mutations.FOUND_WITH_SEVERAL_MASTERS.contains(mutation);
      var found = mutant.hunt(SEEDS, FAULTS, !WHICH.isEmpty(), masters);
      System.out.println("mutation: " + mutation + ": " + found);
      assertThat(found).as("%d seeds, a plan of at most %d faults", SEEDS, FAULTS).isNotEmpty();
    }
  }

  static List<Mutation> losses() {
    return Mutations.LOSSES;
  }

  @ParameterizedTest
  @MethodSource("losses")
  void givenLossOfTrainedWork_whenPlantedInTheCore_thenScriptDrillsFindIt(Mutation mutation)
      throws IOException, ReflectiveOperationException {
    try (var mutant = Mutant.of(mutation, folder)) {
      var found = mutant.huntScripts(100);
      System.out.println("mutation: " + mutation + ": " + found);
      assertThat(found)
          .containsAnyOf(
              "newest-state-kept",
              "only-retention-deletes",
              "has ended",
              "state of another",
              "has gone back");
    }
  }

  /** Those that are not played here, too: whoever changes a source moves its bug along. */
  @Test
  void givenAllPlantedBugs_whenTheirSourcesAreRead_thenEachFits() throws IOException {
    for (var mutation :
        Stream.of(Mutations.FOUND, Mutations.FOUND_WITH_SEVERAL_MASTERS, Mutations.UNNOTICED)
            .flatMap(List::stream)
            .toList()) {
      var source = Files.readString(Path.of("..").resolve(mutation.file()));
      assertThat(mutation.applied(source)).isNotEqualTo(source);
    }
  }

  @Test
  void givenNoBug_whenTheSameDrillsArePlayed_thenNothingIsFound() {
    int seeds = WHOLE ? SEEDS : 2; // the planted bugs above show within two seeds
    assertThat(Hunt.hunt(seeds, Integer.MAX_VALUE, false, false)).isEmpty();
    assertThat(Hunt.hunt(seeds, Integer.MAX_VALUE, false, true)).isEmpty();
  }
}
