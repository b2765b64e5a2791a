package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.snapshot.SnapshotCensus.Found;
import dev.muster.state.snapshot.SnapshotPoint;
import dev.muster.state.storage.MovedBytes;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LastSnapshotTest {
  @TempDir Path folder;

  /** Returns a write that moves {@code bytes} in each wait, and ends after {@code waits}. */
  private static Future<Boolean> write(int waits, long bytes) {
    return new CompletableFuture<>() {
      private int left = waits;

      @Override
      public Boolean get(long timeout, TimeUnit unit) throws TimeoutException {
        MovedBytes.add(bytes);
        if (left-- > 0) {
          throw new TimeoutException();
        }
        return false;
      }
    };
  }

  @ParameterizedTest
  @CsvSource({"0, false, false", "5, false, true", "1000, true, true"})
  void givenSlowWrite_thenItIsAwaitedUpToTheLimit(int waits, boolean stays, boolean isShown)
      throws Exception {
    var run = new RunFolder(folder);
    var sign = Files.createDirectories(run.agents()).resolve("a.saves-until");
    assertThat(LastSnapshot.awaitWhileBytesMove(write(waits, 1), Duration.ofHours(1), sign))
        .isEqualTo(stays);
    assertThat(LastSnapshot.isBeingWritten(run, new NodeId("a"))).isEqualTo(isShown);
  }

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
