package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.state.snapshot.SnapshotCensus.Found;
import dev.muster.state.snapshot.SnapshotPoint;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LastSnapshotTest {
  /** A snapshot is written as GENERATION/STEP/RANK. */
  @ParameterizedTest
  @CsvSource({
    "1/10/0 1/10/1 1/20/0 1/20/1, 20",
    "1/10/0 1/10/1 1/20/0, 10",
    "1/90/0 1/90/1 2/30/0 2/30/1, 30",
    "1/10/0 1/20/1, ",
  })
  void givenTheSnapshotsOfNode_thenTheNewestThatAllRanksHaveIsWritten(String all, Long step) {
    var found = Stream.of(all.split(" ")).map(LastSnapshotTest::snapshot).toList();
    assertThat(
            LastSnapshot.newestWhole(found)
                .map(shards -> shards.getFirst().point().step())
                .orElse(null))
        .isEqualTo(step);
  }

  private static Found snapshot(String text) {
    var words = Stream.of(text.split("/")).map(Integer::valueOf).toList();
    var point = new SnapshotPoint(words.get(1), words.get(0), words.get(2), 2);
    return new Found("rank-" + point.rank(), point, 1);
  }
}
