package dev.muster.benchmarks.ends;

import dev.muster.benchmarks.harness.Launch;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.concurrent.TimeUnit;

/** A way for a run to end that does not count as a failure. */
enum End {
  /** Ctrl-C. */
  INTERRUPT,
  /** A signal to the command alone. */
  TERMINATE,
  /** {@code timeout} signals its command, and then the group of it. */
  TIMEOUT,
  /** Slurm signals all processes of a job, in any order. */
  TERMINATE_ALL,
  /** {@code muster stop}. */
  STOP,
  /** The same while nothing can be written. */
  FULL_DISK;

  private static final long STOP_SECONDS = 120;
  private static final int FILLER_BYTES = 1 << 20;

  /** Ends it; returns before it has. */
  void of(EndedRun run, Random random) throws IOException, InterruptedException {
    switch (this) {
      case INTERRUPT -> kill("INT", List.of(run.pid()));
      case TERMINATE -> kill("TERM", List.of(run.pid()));
      case TIMEOUT -> kill("TERM", List.of(run.pid(), -run.pid()));
      case TERMINATE_ALL -> {
        var all = new ArrayList<>(run.processes());
        Collections.shuffle(all, random);
        kill("TERM", all);
      }
      case STOP ->
          run.command("stop", run.folder().root().toString())
              .waitFor(STOP_SECONDS, TimeUnit.SECONDS);
      default -> { // a full disk
        fill(run.filler());
        kill("TERM", List.of(run.pid()));
      }
    }
  }

  /** Those that are gone by now do not matter. */
  private static void kill(String signal, List<Long> processes) {
    Launch.program("kill", "-" + signal, "--").with(processes.toArray()).succeeds();
  }

  /** Until there is no room for a byte more. */
  private static void fill(Path file) throws IOException {
    try (var out = Files.newOutputStream(file)) {
      for (int bytes = FILLER_BYTES; bytes > 0; ) {
        try {
          out.write(new byte[bytes]);
        } catch (IOException full) {
          bytes /= 2;
        }
      }
    }
  }
}
