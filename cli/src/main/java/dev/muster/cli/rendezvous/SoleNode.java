package dev.muster.cli.rendezvous;

import static java.nio.charset.StandardCharsets.US_ASCII;

import dev.muster.state.storage.SmallFiles;
import java.io.IOException;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/**
 * Lets one process at a time change a location in which no run is training, while the others wait.
 * The process holds the claim with the highest number, and rewrites a heartbeat. Another process
 * takes the next number if that heartbeat stops, so the work must be repeatable.
 */
public record SoleNode(SmallFiles files) {
  /** The folder of the claims, among the small files of the location. */
  public static final String FOLDER = "claims";

  private static final String HEARTBEAT = FOLDER + "/beat";
  private static final Duration PAUSE = Duration.ofMillis(500);

  /** Longer than an NFS client takes to see a file that another host has replaced. */
  private static final int SILENT_POLLS = 20;

  /** The work that the process does while it holds the claim. */
  public interface Work<T> {
    /** Must first check whether another process has done the work. */
    T run() throws IOException, InterruptedException;
  }

  /** Waits for the claim, and returns the result of the work. */
  public <T> T run(Work<T> work) throws IOException, InterruptedException {
    claim();
    try (var heart = Executors.newSingleThreadScheduledExecutor()) {
      var _ = heart.scheduleWithFixedDelay(this::beat, 1, 1, TimeUnit.SECONDS);
      return work.run();
    } finally {
      for (var name : files.list(FOLDER).reversed()) {
        files.delete(FOLDER + "/" + name);
      }
    }
  }

  private void claim() throws IOException, InterruptedException {
    var seen = "";
    for (int silent = 0; ; Thread.sleep(PAUSE)) {
      long newest = newestClaim();
      var sign = newest + " " + new String(files.read(HEARTBEAT).orElse(new byte[0]), US_ASCII);
      silent = sign.equals(seen) ? silent + 1 : 0;
      seen = sign;
      if ((newest == 0 || silent >= SILENT_POLLS)
          && files.create(
              FOLDER + "/" + (newest + 1), UUID.randomUUID().toString().getBytes(US_ASCII))) {
        return;
      }
    }
  }

  private long newestClaim() throws IOException {
    return files.list(FOLDER).stream()
        .filter(name -> name.matches("[0-9]{1,18}"))
        .mapToLong(Long::parseLong)
        .max()
        .orElse(0);
  }

  private void beat() {
    try {
      files.write(HEARTBEAT, Long.toString(System.nanoTime()).getBytes(US_ASCII));
    } catch (IOException e) {
      // The work meets the same storage, and reports the cause.
    }
  }
}
