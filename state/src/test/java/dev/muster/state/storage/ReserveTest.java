package dev.muster.state.storage;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Checkpoints of 100 bytes, and a reserve of the same size. Step 40 is being written. */
class ReserveTest {
  private static final List<Catalog.Entry> ENTRIES =
      List.of(
          new Catalog.Entry(10, 0, 100, true),
          new Catalog.Entry(15, 0, 10, false),
          new Catalog.Entry(20, 0, 100, true),
          new Catalog.Entry(30, 0, 100, true),
          new Catalog.Entry(40, 0, 10, false));

  @ParameterizedTest
  @CsvSource({
    "true, 0, 40, 100, '', true",
    "true, 0, 40, 90, 15, true",
    "true, 0, 40, 0, 15 10, true",
    "true, 0, 40, -110, 15 10 20, true",
    "true, 0, 40, -111, '', false",
    "true, 20, 40, -10, 15 10, true",
    "true, 20, 40, -11, '', false",
    "false, 0, 40, -210, 15 10 20, true",
    "false, 0, 40, -999, 15 10 20, true",
    "true, 0, -1, 89, 15 10, false",
    "true, 0, -1, -999, 15 10 20, false",
    "true, 10, -1, -999, 15, false",
  })
  void givenFreeBytes_whenDecided_thenTheOldestGoUntilTheScriptHasRoom_neverTheNewest(
      boolean skips, long keepEvery, long step, long free, String deleted, boolean writes) {
    var retention = new Retention(3, keepEvery);
    var decision = new Reserve(100, skips, retention).decide(ENTRIES, 30, step, free);
    var checkpoints =
        retention.decide(ENTRIES, 30, decision.missingBytes()).stream()
            .filter(each -> !each.keep())
            .map(Retention.Decision::step);
    assertThat(
            Stream.concat(decision.unfinished().stream(), checkpoints)
                .map(String::valueOf)
                .collect(Collectors.joining(" ")))
        .isEqualTo(deleted);
    assertThat(decision.writes()).isEqualTo(writes);
  }
}
