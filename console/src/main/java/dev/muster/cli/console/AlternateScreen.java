package dev.muster.cli.console;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.jline.terminal.Terminal;
import org.jline.terminal.TerminalBuilder;
import org.jline.utils.Curses;
import org.jline.utils.Display;
import org.jline.utils.InfoCmp.Capability;
import org.jline.utils.NonBlockingReader;
import org.jline.utils.ShutdownHooks;

/** The terminal's alternate screen. Closing it brings the terminal's earlier content back. */
public final class AlternateScreen implements AutoCloseable {
  /** The size of a screen with unlimited rows. */
  public static final Size PAPER = new Size(160, Integer.MAX_VALUE);

  private static final Size SMALLEST = new Size(80, 24);
  private static final char ESCAPE = '\u001b';

  /** The bytes of one key arrive within this time. */
  private static final long SEQUENCE_MS = 50;

  private final Terminal terminal;
  private final Display display;
  private final String restoring;
  private final ShutdownHooks.Task restore = ShutdownHooks.add(this::restore);

  /** A screen's size in characters. */
  public record Size(int columns, int rows) {}

  private AlternateScreen(Terminal terminal) {
    this.terminal = terminal;
    this.display = new Display(terminal, true);
    this.restoring =
        Curses.tputs(terminal.getStringCapability(Capability.cursor_normal))
            + Curses.tputs(terminal.getStringCapability(Capability.exit_ca_mode));
  }

  /** Returns whether this process has a terminal. */
  public static boolean isAvailable() {
    return System.console() != null && System.console().isTerminal();
  }

  /** Takes the terminal, which must be {@linkplain #isAvailable available}. */
  public static AlternateScreen open() throws IOException {
    var terminal =
        TerminalBuilder.builder()
            .provider(TerminalBuilder.PROP_PROVIDER_FFM)
            .type("xterm") // the library knows few of the names that TERM may have
            .encoding(StandardCharsets.UTF_8)
            .nativeSignals(false)
            .graphemeCluster(false) // the library would wait for the terminal's answer
            .build();
    final var window = new AlternateScreen(terminal);
    terminal.enterRawMode();
    terminal.puts(Capability.enter_ca_mode);
    terminal.puts(Capability.cursor_invisible);
    return window;
  }

  /** Returns the current size, which changes when the user resizes the window. */
  public Size size() {
    var size = terminal.getSize();
    return size.getRows() > 0 && size.getColumns() > 0
        ? new Size(size.getColumns(), size.getRows())
        : SMALLEST;
  }

  /** Replaces the screen's content. */
  public void show(List<String> lines) {
    var size = size();
    if (size.rows() != display.getRows() || size.columns() != display.getColumns()) {
      display.resize(org.jline.terminal.Size.of(size.columns(), size.rows()));
      display.clear();
    }
    display.updateAnsi(lines, 0);
  }

  /** Returns the next key, or {@link TopKeys#NONE} if none is pressed before the deadline. */
  public TopKeys key(long untilNs) throws IOException {
    var in = terminal.reader();
    int next = in.read(Math.max(1, TimeUnit.NANOSECONDS.toMillis(untilNs - System.nanoTime())));
    if (next < 0) {
      return next == NonBlockingReader.EOF ? TopKeys.QUIT : TopKeys.NONE;
    }
    var bytes = new StringBuilder().append((char) next);
    while (bytes.charAt(0) == ESCAPE
        && (bytes.length() < 3 || next < '@')
        && (next = in.read(SEQUENCE_MS)) >= 0) {
      bytes.append((char) next);
    }
    return TopKeys.of(bytes.toString());
  }

  /** At a signal, the library closes the terminal before this task runs. */
  private void restore() {
    System.out.print(restoring);
    System.out.flush();
  }

  @Override
  public void close() throws IOException {
    ShutdownHooks.remove(restore);
    restore();
    terminal.close();
  }
}
