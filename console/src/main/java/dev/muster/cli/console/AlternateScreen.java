package dev.muster.cli.console;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/** A terminal that is ours alone until it is closed; what was on it comes back then. */
public final class AlternateScreen implements AutoCloseable {
  /** The size of a screen with unlimited rows. */
  public static final Size PAPER = new Size(160, Integer.MAX_VALUE);

  private static final Size SMALLEST = new Size(80, 24);
  private static final File TTY = new File("/dev/tty");
  private static final long LOOK_MS = 20;

  private final PrintStream out = new PrintStream(System.out, false, StandardCharsets.UTF_8);
  private final InputStream in = System.in;
  private final String former;
  private final Thread restore = new Thread(this::restore);

  /** In characters. */
  public record Size(int columns, int rows) {}

  private AlternateScreen(String former) {
    this.former = former;
  }

  /**
   * Takes the terminal.
   *
   * @throws IOException there is none
   */
  public static AlternateScreen open() throws IOException {
    if (System.console() == null || !System.console().isTerminal()) {
      throw new IOException("no terminal; muster top --once prints to anything");
    }
    var window = new AlternateScreen(stty("-g"));
    Runtime.getRuntime().addShutdownHook(window.restore);
    stty("-icanon", "-echo", "min", "0", "time", "0");
    window.out.print("\u001b[?1049h\u001b[?25l"); // the other screen, no cursor
    return window;
  }

  private static String stty(String... arguments) throws IOException {
    var command = new ArrayList<>(List.of("stty"));
    command.addAll(List.of(arguments));
    var process =
        new ProcessBuilder(command)
            .redirectInput(TTY)
            .redirectError(ProcessBuilder.Redirect.DISCARD)
            .start();
    return new String(process.getInputStream().readAllBytes(), StandardCharsets.US_ASCII).strip();
  }

  /** As it is now; people change it. */
  public Size size() {
    try {
      var words = stty("size").split(" ");
      int rows = Integer.parseInt(words[0]);
      int columns = Integer.parseInt(words[1]);
      return rows > 0 && columns > 0 ? new Size(columns, rows) : SMALLEST;
    } catch (IOException | RuntimeException unknown) {
      return SMALLEST;
    }
  }

  /** Replaces all that is on it. */
  public void show(List<String> lines) {
    var text = new StringBuilder("\u001b[H");
    text.append(String.join("\u001b[K\r\n", lines)).append("\u001b[K\u001b[J");
    out.print(text);
    out.flush();
  }

  /** The next key, {@link TopKeys#NONE} when there is none until then. */
  public TopKeys key(long untilNs) throws IOException, InterruptedException {
    while (in.available() == 0) {
      if (System.nanoTime() - untilNs >= 0) {
        return TopKeys.NONE;
      }
      TimeUnit.MILLISECONDS.sleep(LOOK_MS);
    }
    var bytes = new StringBuilder().append((char) in.read());
    if (bytes.charAt(0) == '\u001b') { // the rest of one key comes with it
      while (in.available() > 0 && bytes.length() < 8) {
        bytes.append((char) in.read());
        if (bytes.length() > 2 && bytes.charAt(bytes.length() - 1) >= '@') {
          break;
        }
      }
    }
    return TopKeys.of(bytes.toString());
  }

  private void restore() {
    out.print("\u001b[?25h\u001b[?1049l");
    out.flush();
    try {
      stty(former);
    } catch (IOException gone) {
      // with its terminal
    }
  }

  @Override
  public void close() {
    Runtime.getRuntime().removeShutdownHook(restore);
    restore();
  }
}
