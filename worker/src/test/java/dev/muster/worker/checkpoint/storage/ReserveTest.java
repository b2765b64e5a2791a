package dev.muster.worker.checkpoint.storage;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Checkpoints of 100 bytes, and as many that are to stay free. Step 40 is being written. */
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
    "OPTIONAL, 0, 40, 100, '', true",
    "OPTIONAL, 0, 40, 0, 10, true",
    "OPTIONAL, 0, 40, -210, 10 15 20 30, true",
    "OPTIONAL, 0, 40, -211, '', false",
    "OPTIONAL, 20, 40, -110, 10 15 30, true",
    "REPLACED, 0, 40, -310, 10 15 20 30, true",
    "REPLACED, 0, 40, -311, 10 15 20, true",
    "KEPT, 0, 40, -210, 10 15 20, true",
    "OPTIONAL, 0, -1, 99, 10, false",
    "OPTIONAL, 0, -1, -999, 10 15 20 30, false",
    "OPTIONAL, 10, -1, -999, 15, false",
    "REPLACED, 0, -1, -200, 10 15 20, false",
  })
  void givenFreeBytes_whenDecided_thenTheOldestGoUntilTheScriptHasRoom(
      Reserve.Newest newest, long keepEvery, long step, long free, String deleted, boolean writes) {
    var decision = new Reserve(100, newest, keepEvery).decide(ENTRIES, 30, step, free);
    assertThat(decision.deleted().stream().map(String::valueOf).collect(Collectors.joining(" ")))
        .isEqualTo(deleted);
    assertThat(decision.writes()).isEqualTo(writes);
  }
}
