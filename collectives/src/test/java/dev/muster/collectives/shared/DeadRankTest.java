package dev.muster.collectives.shared;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.collectives.Call;
import dev.muster.collectives.GroupMonitor;
import dev.muster.collectives.RankThreads;
import dev.muster.collectives.flight.Diagnosis;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** A process that is killed inside its call, before its peers come to it. */
@Tag("slow")
class DeadRankTest {
  @TempDir Path directory;
  private final RankThreads ranks = new RankThreads(new SharedMemoryGroups());
  private final CompletableFuture<Void> dead = new CompletableFuture<>();
  private Process victim;

  @AfterEach
  void close() {
    victim.destroyForcibly();
    dead.complete(null);
    ranks.close();
  }

  /**
   * In the all-to-all they find its memory gone and leave, having passed as many meetings; in the
   * ring one of them waits for it, as it did for that one.
   */
  @ParameterizedTest
  @EnumSource(names = {"ALL_TO_ALL", "SEND"})
  void givenARankThatDiedInsideItsCall_whenItsPeersCome_thenTheRecordersNameItAlone(Call.Kind kind)
      throws Exception {
    var spec = RankProcess.spec(directory);
    try (GroupMonitor monitor = new SharedMemoryGroups().monitor(spec)) {
      victim = RankProcess.start(directory, 0, kind.name());
      var survivors = Stream.of(1, 2).map(rank -> survivor(rank, kind)).toList();
      RankThreads.await("rank 0 waits for its peers", () -> waits(monitor, kind));
      victim.destroyForcibly().waitFor();
      dead.complete(null);
      RankThreads.await("it is named", () -> diagnose(monitor).suspects().equals(List.of(0)));
      monitor.revoke("rank 0 was killed");
      survivors.forEach(RankThreads::failure);
      assertThat(diagnose(monitor).suspects()).containsExactly(0);
    }
  }

  private CompletableFuture<Void> survivor(int rank, Call.Kind kind) {
    return ranks.start(
        RankProcess.spec(directory),
        rank,
        c -> {
          dead.join();
          RankProcess.call(c, kind);
          return null;
        });
  }

  private static boolean waits(GroupMonitor monitor, Call.Kind kind) {
    long[] arrivals = monitor.arrivals();
    return monitor.standings().getFirst().newest() != null
        && (kind == Call.Kind.SEND || arrivals[0] > arrivals[1]);
  }

  private static Diagnosis diagnose(GroupMonitor monitor) {
    var arrivals = Arrays.stream(monitor.arrivals()).boxed().toList();
    return Diagnosis.decide("dp", monitor.standings(), arrivals, System.nanoTime());
  }
}
