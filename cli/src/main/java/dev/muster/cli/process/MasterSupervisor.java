package dev.muster.cli.process;

import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.util.List;
import java.util.function.Consumer;

/**
 * A master in a process of its own, which is started again when it dies: agents and workers go on
 * meanwhile. It shares the console and the signals of this process, and ends with it.
 */
public final class MasterSupervisor {
  private static final int USAGE = 2;
  private static final int LEFT_ALONE = 75; // of several masters

  private final RunFolder folder;
  private final List<String> command;
  private final RestartLimit limit;
  private final Consumer<String> say;
  private Process master;
  private boolean signalled;

  /**
   * Starts nothing yet.
   *
   * @param command the master's command line; its standard input closes when this process ends
   * @param restarts within {@link RestartLimit#WINDOW_NS}
   * @param say gets a line when the master died
   */
  public MasterSupervisor(
      RunFolder folder, List<String> command, int restarts, Consumer<String> say) {
    this.folder = folder;
    this.command = List.copyOf(command);
    this.limit = new RestartLimit(restarts);
    this.say = say;
  }

  /** Until the run has its result, or no other master is to be started: the last one's value. */
  public int run() throws IOException, InterruptedException {
    while (true) {
      int exitValue = start().waitFor();
      if (exitValue == USAGE || exitValue == LEFT_ALONE || !died()) {
        return exitValue;
      }
      if (!limit.takes(System.nanoTime())) {
        say.accept("the master died again (exit value %d): not restarting it".formatted(exitValue));
        return exitValue;
      }
      say.accept(
          "the master died (exit value %d): restarting it while the workers keep training"
              .formatted(exitValue));
    }
  }

  private synchronized Process start() throws IOException {
    master =
        new ProcessBuilder(command)
            .redirectOutput(ProcessBuilder.Redirect.INHERIT)
            .redirectError(ProcessBuilder.Redirect.INHERIT)
            .start();
    return master;
  }

  /** Returns whether the master had started its work and then exited unexpectedly. */
  private synchronized boolean died() throws IOException {
    boolean begun =
        RunFiles.read(folder.master(), MasterFile.class)
            .filter(file -> file.pid() == master.pid())
            .isPresent();
    return begun && !signalled && !folder.result().toFile().exists();
  }

  /**
   * Hands the master a signal; no other is started then. From a terminal it hears that itself as
   * well, and takes both for one. Any thread.
   */
  public synchronized void passOn(int signal) {
    signalled = true;
    if (master != null && master.isAlive()) {
      try {
        new ProcessBuilder("kill", "-" + signal, "" + master.pid()).start();
      } catch (IOException none) {
        master.destroy();
      }
    }
  }
}
