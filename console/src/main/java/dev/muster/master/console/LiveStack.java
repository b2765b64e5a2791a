package dev.muster.master.console;

import dev.muster.master.jmx.Operator;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** Where the threads of a worker are, on whichever host it runs. */
record LiveStack(Operator operator) {
  private static final int ANSWER_SECONDS = 12;

  /** For a query {@code worker=NODE/NUMBER}; or why nothing is known. */
  String of(String query) {
    var worker = OutputTail.worker(query);
    if (worker.isEmpty()) {
      return "no such worker";
    }
    try {
      var stack =
          operator
              .stack(worker.get())
              .toCompletableFuture()
              .orTimeout(ANSWER_SECONDS, TimeUnit.SECONDS)
              .join();
      return new String(stack, StandardCharsets.UTF_8);
    } catch (CompletionException failed) {
      return failed.getCause() instanceof TimeoutException
          ? "the host of worker %s does not answer".formatted(worker.get())
          : String.valueOf(failed.getCause().getMessage());
    }
  }
}
