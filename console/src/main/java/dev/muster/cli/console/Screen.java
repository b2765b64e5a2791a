package dev.muster.cli.console;

import dev.muster.master.page.PlainText;
import java.io.PrintStream;

/**
 * Where lines go, and what processes print. On a terminal the last line is live: replaced in place,
 * and moved down by every line printed above it. Elsewhere there is no live line. Any thread may
 * print.
 */
public final class Screen {
  /** The system property with the width of the terminal; 0 or absent without one. */
  public static final String COLUMNS = "muster.terminal.columns";

  private final PrintStream out;
  private final int columns;
  private final Terminal terminal; // one of the two
  private final PlainOutput paper;

  /**
   * Writes to a terminal or a file.
   *
   * @param columns width of the terminal, 0 when {@code out} is not one
   */
  public Screen(PrintStream out, int columns) {
    this.out = out;
    this.columns = columns;
    this.terminal = columns > 0 ? new Terminal(out, columns) : null;
    this.paper = columns > 0 ? null : new PlainOutput(out);
  }

  /**
   * Standard output; the launcher script says in a property whether it is a terminal and how wide.
   */
  public static Screen standard() {
    return new Screen(System.out, Integer.getInteger(COLUMNS, 0));
  }

  /** Whether the output is a terminal. */
  public boolean terminal() {
    return columns > 0;
  }

  /** Muster's own words, which may quote those of others: an exception's, a node's. */
  public synchronized void line(String words) {
    var text = PlainText.printed(words);
    if (terminal()) {
      terminal.line(text);
    } else {
      paper.breakLine();
      out.println(text);
    }
    out.flush();
  }

  /** Replaces the live line; nothing without a terminal. */
  public synchronized void live(String text) {
    if (terminal()) {
      terminal.state(ProgressLine.fit(PlainText.line(text), columns));
      out.flush();
    }
  }

  /** Whether a process is in the midst of a line, which another one would break. */
  public synchronized boolean midLine() {
    return !terminal() && paper.lineOpen();
  }

  /** Whether this process is. */
  public synchronized boolean midLine(StreamLineBuffer voice) {
    return !terminal() && paper.isOpen(voice);
  }

  /**
   * Shows what a process printed; a line that is not finished only when {@link #look} finds it old
   * enough.
   *
   * @param prefix printed before each of the process's lines
   */
  public synchronized void say(
      StreamLineBuffer voice, String prefix, byte[] bytes, int length, long nowNs) {
    if (terminal()) {
      terminal.say(voice, prefix, bytes, length, nowNs);
    } else {
      paper.say(voice, PlainOutput.bytes(prefix), bytes, length, nowNs);
    }
  }

  /** Shows a line that was begun a while ago. */
  public synchronized void look(StreamLineBuffer voice, String prefix, long nowNs) {
    if (terminal()) {
      terminal.look(voice, prefix, nowNs);
    } else {
      paper.look(voice, PlainOutput.bytes(prefix), nowNs);
    }
    out.flush();
  }

  /** Ends a stream: a last line without a newline is shown as well. */
  public synchronized void end(StreamLineBuffer voice, String prefix) {
    if (terminal()) {
      terminal.end(voice, prefix);
    } else {
      paper.end(voice, PlainOutput.bytes(prefix));
    }
    out.flush();
  }

  /** Returns whether the output has no reader any more: a pipe was closed, a terminal is gone. */
  public synchronized boolean closed() {
    return out.checkError();
  }

  /** Takes the live line away: others are about to print. */
  public synchronized void erase() {
    if (terminal()) {
      terminal.erased();
      out.flush();
    }
  }

  /** Ends the live line and leaves it there. */
  public synchronized void settle() {
    if (terminal()) {
      terminal.settle();
    } else {
      paper.breakLine();
    }
    out.flush();
  }
}
