package dev.muster.cli.ssh;

import dev.muster.os.Signals;
import java.io.BufferedReader;
import java.io.IOException;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * Ties a host's {@code muster run} to its launcher. Without a terminal, sshd signals nothing when a
 * connection ends, and it may not notice for hours that the other end is gone. So the end of
 * standard input, or a silence on it, stops the line as SIGTERM does.
 */
final class LauncherWatch {
  private static final long SAVE_NS = TimeUnit.MINUTES.toNanos(15);
  private static final long KILL_NS = TimeUnit.SECONDS.toNanos(25);
  private static final long LEFTOVERS_NS = TimeUnit.SECONDS.toNanos(3);

  private final Process line;
  private final long silenceNs;
  private final Set<ProcessHandle> started = new HashSet<>();
  private volatile long heardNs = System.nanoTime();
  private boolean signalled;
  private long killNs;

  LauncherWatch(Process line, Duration silence) {
    this.line = line;
    this.silenceNs = silence.toNanos();
  }

  /** Returns the line's exit code once all processes that it started have ended. */
  int follow(BufferedReader launcher) throws InterruptedException {
    Thread.ofPlatform().daemon().start(() -> listen(launcher));
    do {
      started.removeIf(process -> !process.isAlive());
      line.descendants().forEach(started::add); // they are not found once their parent is gone
      if (System.nanoTime() - heardNs > silenceNs) {
        stop();
      }
      if (isOverdue()) {
        line.destroyForcibly();
      }
    } while (!line.waitFor(1, TimeUnit.SECONDS));
    endLeftovers();
    return line.exitValue();
  }

  private void listen(BufferedReader launcher) {
    try {
      for (var message = launcher.readLine(); message != null; message = launcher.readLine()) {
        heardNs = System.nanoTime();
        if (message.matches("[1-9]\\d?")) {
          signal(Integer.parseInt(message));
        }
      }
    } catch (IOException broken) {
      // A broken connection counts as the end of the input.
    }
    stop();
  }

  /** A line that is saving already gets no second signal, which would kill it. */
  private synchronized void stop() {
    if (!signalled) {
      signal(Signals.number("TERM"));
    }
  }

  synchronized void signal(int number) {
    killNs = System.nanoTime() + (signalled ? KILL_NS : SAVE_NS);
    signalled = true;
    try {
      if (line.isAlive()) {
        new ProcessBuilder("sh", "-c", "kill -" + number + " " + line.pid()).start();
      }
    } catch (IOException noShell) {
      line.destroy();
    }
  }

  private synchronized boolean isOverdue() {
    return signalled && System.nanoTime() - killNs > 0;
  }

  /** An agent outlives a command that was killed, and would wait a minute for another master. */
  private void endLeftovers() throws InterruptedException {
    long sinceNs = System.nanoTime();
    while (started.stream().anyMatch(ProcessHandle::isAlive)
        && System.nanoTime() - sinceNs < LEFTOVERS_NS) {
      TimeUnit.MILLISECONDS.sleep(50);
    }
    started.forEach(ProcessHandle::destroyForcibly);
  }
}
