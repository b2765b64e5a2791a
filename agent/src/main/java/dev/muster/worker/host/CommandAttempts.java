package dev.muster.worker.host;

import dev.muster.protocol.Generation;
import dev.muster.protocol.message.ToAgent;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * Holds the ranks of a restarted command back until {@link EarlierFiles} has kept its files. Only
 * the node of rank 0 does so, because the nodes mostly share one working folder.
 */
final class CommandAttempts {
  private static final long COPIED_BYTES_MAX = 1L << 30;
  private static final Duration SEARCH_MAX = Duration.ofSeconds(3);

  private final EarlierFiles files =
      new EarlierFiles(Path.of("").toAbsolutePath(), COPIED_BYTES_MAX, SEARCH_MAX);
  private final Path runFolder;
  private Generation generation = Generation.NONE;
  private Instant began; // null: this node has started no attempt
  private CompletableFuture<Void> kept = CompletableFuture.completedFuture(null);

  CommandAttempts(Path runFolder) {
    this.runFolder = runFolder;
  }

  /**
   * Starts a rank, later and on another thread if files have to be kept first.
   *
   * @param resumes whether the command is known to resume, so that its files need no keeping
   */
  void start(ToAgent.Place place, boolean resumes, Consumer<String> say, Runnable start) {
    if (!place.generation().equals(generation)) {
      generation = place.generation();
      var since = began;
      began = Instant.now().minusMillis(10); // the kernel dates files by a coarser clock
      if (since != null && place.groupRank() == 0 && !resumes) {
        var folder = runFolder.resolve("kept").resolve("before-generation-" + generation.number());
        kept = CompletableFuture.runAsync(() -> files.keep(since, folder).ifPresent(say));
      }
    }
    var _ = kept.whenComplete((_, _) -> start.run());
  }
}
