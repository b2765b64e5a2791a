package dev.muster.master.console;

import dev.muster.master.jmx.Operator;
import dev.muster.protocol.WorkerId;
import java.io.IOException;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.regex.Pattern;

/** Reads a worker's log piece by piece, on whichever host it runs, for {@code muster logs}. */
record WorkerLogReader(Operator operator) {
  private static final int ANSWER_SECONDS = 12;
  private static final Pattern QUERY =
      Pattern.compile("(worker=[^&]*)&stream=(stdout|stderr)&from=(\\d{1,18})");

  /**
   * Returns the next piece, which is empty if there is no more yet.
   *
   * @throws IOException with the reason why the log cannot be read
   */
  byte[] read(String query) throws IOException {
    var asked = QUERY.matcher(String.valueOf(query));
    var worker = OutputTail.worker(asked.matches() ? asked.group(1) : "");
    if (worker.isEmpty()) {
      throw new IOException("expected worker=NODE/NUMBER&stream=stdout|stderr&from=BYTE");
    }
    return read(worker.get(), asked.group(2).equals("stderr"), Long.parseLong(asked.group(3)));
  }

  /** Returns a piece from this byte on; a negative offset counts from the end. */
  byte[] read(WorkerId worker, boolean errors, long from) throws IOException {
    try {
      return operator
          .output(worker, errors, from)
          .toCompletableFuture()
          .orTimeout(ANSWER_SECONDS, TimeUnit.SECONDS)
          .join();
    } catch (CompletionException failed) {
      throw new IOException(
          failed.getCause() instanceof TimeoutException
              ? "the host of the worker does not answer: worker=" + worker
              : failed.getCause().getMessage(),
          failed);
    }
  }
}
