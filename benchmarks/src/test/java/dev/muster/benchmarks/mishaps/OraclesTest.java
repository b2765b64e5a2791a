package dev.muster.benchmarks.mishaps;

import static dev.muster.benchmarks.mishaps.Fact.Place.HOST;
import static dev.muster.benchmarks.mishaps.Fact.Place.SCRIPT;
import static dev.muster.benchmarks.mishaps.Fact.Place.STORAGE;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.benchmarks.mishaps.Fact.DeletionLogged;
import dev.muster.benchmarks.mishaps.Fact.Exited;
import dev.muster.benchmarks.mishaps.Fact.Exported;
import dev.muster.benchmarks.mishaps.Fact.Listed;
import dev.muster.benchmarks.mishaps.Fact.Lost;
import dev.muster.benchmarks.mishaps.Fact.Mended;
import dev.muster.benchmarks.mishaps.Fact.Place;
import dev.muster.benchmarks.mishaps.Fact.Saved;
import dev.muster.benchmarks.mishaps.Fact.Started;
import dev.muster.benchmarks.mishaps.Fact.Struck;
import dev.muster.benchmarks.mishaps.Fact.Trains;
import dev.muster.benchmarks.mishaps.Mishap.Kind;
import dev.muster.benchmarks.mishaps.Mishap.Phase;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Each oracle objects to its breach, and accepts the nearest run that keeps the promise. */
class OraclesTest {
  private static final Map<Integer, String> TORCHRUN = Map.of(0, "a", 1, "b");

  @ParameterizedTest
  @EnumSource(Place.class)
  void givenStateInAnyPlace_whenTrainingGoesBehindIt_thenOnlyItsLossExcusesThat(Place place) {
    var saved = new Saved(place, 8);
    assertThat(breach(saved, new Trains(7))).contains("went back to step 7");
    assertThat(breach(saved, new Trains(8))).isEmpty();
    assertThat(breach(saved, new Lost(place), new Trains(0))).isEmpty();
  }

  @Test
  void givenLostSnapshot_whenTrainingGoesBehindTheCheckpoint_thenThatIsBreach() {
    var stored = listed(STORAGE, 4L, 12L);
    var snapshot = new Saved(HOST, 16);
    assertThat(breach(stored, snapshot, new Lost(HOST), new Trains(12))).isEmpty();
    assertThat(breach(stored, snapshot, new Lost(HOST), new Trains(4))).contains("STORAGE=12");
  }

  @Test
  void givenStateThatMusterDropsOrSetsAside_whenTrainingGoesBehindIt_thenThatIsBreach() {
    var aside = new Listed(STORAGE, Set.of(), Set.of(8L));
    assertThat(breach(new Saved(HOST, 8), new Saved(HOST, 0), new Trains(0))).contains("HOST=8");
    assertThat(breach(listed(STORAGE, 8L), aside)).isEmpty();
    assertThat(breach(listed(STORAGE, 8L), aside, new Trains(0))).contains("STORAGE=8");
    assertThat(breach(listed(STORAGE, 8L), aside, listed(STORAGE))).contains("8 vanished");
  }

  @Test
  void givenCheckpointThatGoes_whenTooFewNewerOnesAreComplete_thenItHasVanished() {
    var before = listed(STORAGE, 8L, 12L);
    var full = struck(Kind.DISK_FULL, Phase.STEP);
    assertThat(breach(before, listed(STORAGE, 12L, 16L))).isEmpty();
    assertThat(breach(before, listed(STORAGE, 12L))).contains("8 vanished");
    assertThat(breach(before, listed(STORAGE, 4L, 8L))).contains("12 vanished");
    assertThat(breach(before, full, listed(STORAGE, 12L))).isEmpty();
    assertThat(breach(before, full, listed(STORAGE))).contains("vanished");
  }

  @Test
  void givenCheckpointOfTheScript_whenItGoes_thenNoNewerOneExcusesThat() {
    assertThat(breach(listed(SCRIPT, 10L), listed(SCRIPT, 20L, 30L))).contains("10 vanished");
  }

  @Test
  void givenDeletion_whenTheLogLacksIt_thenOnlyKillOfMusterExcusesThat() {
    var before = listed(STORAGE, 4L);
    var after = listed(STORAGE, 8L, 12L);
    var kill = struck(Kind.KILL_ALL, Phase.STEP);
    assertThat(breach(before, after, new DeletionLogged(4), new Exited(0))).isEmpty();
    assertThat(breach(before, after, new DeletionLogged(8), new Exited(0))).contains("[4]");
    assertThat(breach(before, after, kill, new Exited(137), new Started(), new Exited(0)))
        .isEmpty();
    assertThat(breach(before, kill, new Exited(137), new Started(), after, new Exited(0)))
        .contains("without a line");
  }

  @ParameterizedTest
  @ValueSource(ints = {2, 93})
  void givenRefusal_whenTheJobIsUnchangedAndItsStorageIsThere_thenThatIsBreach(int code) {
    var refusal = new Exited(code);
    for (var kind : Kind.values()) {
      var mishap = struck(kind, Phase.BETWEEN_STARTS);
      boolean isExcuse = kind == Kind.DISK_ABSENT || Kind.CHANGES.contains(kind);
      assertThat(breach(mishap, refusal).isEmpty()).as("%s", kind).isEqualTo(isExcuse);
      assertThat(breach(mishap, new Mended(kind), refusal)).contains("was refused");
    }
  }

  @Test
  void givenStartWithoutMishap_whenItFails_thenThatIsBreach() {
    var error = struck(Kind.EXCEPTION, Phase.SETUP);
    var moved = struck(Kind.NEW_HOST, Phase.BETWEEN_STARTS);
    assertThat(breach(error, new Exited(1), new Started(), new Exited(0))).isEmpty();
    assertThat(breach(error, new Exited(1), new Started(), new Exited(1))).contains("no mishap");
    assertThat(breach(moved, new Started(), new Exited(75))).contains("no mishap");
  }

  @Test
  void givenChangedJob_whenItTrainsOrSucceeds_thenThatIsBreach() {
    var change = struck(Kind.CHANGED_DATA, Phase.BETWEEN_STARTS);
    assertThat(breach(change, new Trains(8))).contains("not refused");
    assertThat(breach(change, new Exited(0))).contains("not refused");
    assertThat(breach(change, new Exited(2), new Mended(Kind.CHANGED_DATA), new Trains(8)))
        .isEmpty();
  }

  @Test
  void givenEndedRun_whenItsCodeOrAnyRanksWeightsDiffer_thenItsResultIsWrong() {
    var first = new Exported(0, "a");
    var second = new Exported(1, "b");
    assertThat(result(first, second, new Exited(0))).isEmpty();
    assertThat(result(first, second, new Exported(1, "c"), new Exited(0))).contains("1=c");
    assertThat(result(first, new Exited(0))).contains("torchrun has");
    assertThat(result(first, second, new Exited(94))).contains("has not succeeded");
  }

  private static String breach(Fact... facts) {
    return String.join("; ", Oracles.breaches(List.of(facts)));
  }

  private static String result(Fact... facts) {
    return Oracles.wrongResult(List.of(facts), TORCHRUN).orElse("");
  }

  private static Fact listed(Place place, Long... steps) {
    return new Listed(place, Set.of(steps), Set.of());
  }

  private static Fact struck(Kind kind, Phase phase) {
    return new Struck(new Mishap(kind, phase, 0, 0));
  }
}
