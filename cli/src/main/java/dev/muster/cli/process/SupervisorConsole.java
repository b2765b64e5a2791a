package dev.muster.cli.process;

import dev.muster.cli.console.Screen;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/**
 * The lines of a node's supervisor. Once the run is shown, they go through its display, so that the
 * supervisor never waits for the console.
 */
public final class SupervisorConsole {
  private final Screen screen;
  private final boolean isShared;
  private volatile RunDisplay display; // null while the run is not shown

  /** Prints nothing yet. */
  public SupervisorConsole(Screen screen) {
    this(screen, false);
  }

  private SupervisorConsole(Screen screen, boolean isShared) {
    this.screen = screen;
    this.isShared = isShared;
  }

  /** Returns a console on which the node's master shows the run. */
  public static SupervisorConsole sharedWithMaster(Screen screen) {
    return new SupervisorConsole(screen, true);
  }

  Screen screen() {
    return screen;
  }

  /** Starts the display, which shows all further lines. */
  void show(RunDisplay run) {
    run.start();
    display = run;
  }

  /** Prints a line. Any thread. */
  public void say(String line) {
    if (isShared && screen.terminal()) {
      System.out.print("\r\u001b[2K"); // erases the master's progress line
    }
    if (display == null) {
      screen.line(line);
    } else {
      display.say(line);
    }
  }

  /**
   * Prints the ranks' remaining output and then these lines. A signal skips to the lines.
   *
   * @param hurried gives up on a console that is stuck
   */
  void close(List<String> lines, Path logs, Interrupts interrupts, boolean hurried)
      throws InterruptedException {
    try {
      if (display == null) {
        lines.forEach(this::say);
      } else if (!display.finish(lines, interrupts, hurried)) {
        var rest = Stream.of("the rest of the output is in " + logs);
        display.skipTo(Stream.concat(rest, lines.stream()).toList());
      }
    } catch (IOException unreadable) {
      closeWithout(lines, unreadable);
    }
  }

  /** Prints these lines without the rest of the ranks' output. */
  void skipTo(List<String> lines) throws InterruptedException {
    try {
      if (display == null) {
        lines.forEach(this::say);
      } else {
        display.skipTo(lines);
      }
    } catch (IOException unreadable) {
      closeWithout(lines, unreadable);
    }
  }

  private void closeWithout(List<String> lines, IOException cause) {
    screen.line("cannot show the rest of the run: cause=" + cause);
    lines.forEach(screen::line);
  }
}
