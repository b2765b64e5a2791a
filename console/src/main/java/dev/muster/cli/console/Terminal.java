package dev.muster.cli.console;

import java.io.PrintStream;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * A console whose last lines are live: replaced in place, and moved down by every line printed
 * above them. They are the lines that processes have begun, such as progress bars, and the state of
 * the run. A question stands there alone, with the cursor behind it.
 */
final class Terminal {
  private static final String ERASE_LINE = "\r\u001b[2K";
  private static final String ERASE_LINE_ABOVE = "\u001b[1A\u001b[2K";
  private static final int BEGUN_MAX = 8; // more would push the rest off a small window
  private static final long WAITS_NS = TimeUnit.MILLISECONDS.toNanos(150);

  private final PrintStream out;
  private final int columns;
  private final Map<StreamLineBuffer, String> begun = new LinkedHashMap<>();
  private String state = "";
  private List<String> live = List.of();

  Terminal(PrintStream out, int columns) {
    this.out = out;
    this.columns = columns;
  }

  void line(String text) {
    above(text + System.lineSeparator());
  }

  private void above(String lines) {
    out.print(live.isEmpty() ? lines : erase() + lines);
    live = wanted();
    out.print(String.join(System.lineSeparator(), live));
  }

  void state(String text) {
    state = text;
    draw();
  }

  private void draw() {
    var wanted = wanted();
    if (!wanted.equals(live)) {
      out.print(erase() + String.join(System.lineSeparator(), wanted));
      live = wanted;
    }
  }

  private List<String> wanted() {
    boolean question = begun.size() == 1 && !begun.keySet().iterator().next().returned;
    var lines = new ArrayList<>(begun.values().stream().limit(BEGUN_MAX).toList());
    if (!question && !state.isEmpty()) {
      lines.add(state);
    }
    return lines;
  }

  private String erase() {
    return ERASE_LINE + ERASE_LINE_ABOVE.repeat(Math.max(0, live.size() - 1));
  }

  void say(StreamLineBuffer voice, String prefix, byte[] bytes, int length, long nowNs) {
    var lines = new StringBuilder();
    int from = 0;
    for (int i = 0; i < length; i++) {
      if (bytes[i] == '\n') {
        voice.add(bytes, from, i, nowNs);
        lines.append(finished(voice, prefix));
        from = i + 1;
      }
    }
    if (from < length) {
      voice.add(bytes, from, length, nowNs);
      voice.dropOverwritten();
    }
    if (voice.length() > StreamLineBuffer.LINE_BYTES_MAX) {
      lines.append(finished(voice, prefix));
    }
    if (!lines.isEmpty()) {
      above(lines.toString());
    }
  }

  private String finished(StreamLineBuffer voice, String prefix) {
    var text = TerminalText.of(voice.text(), voice.style);
    voice.style = text.style();
    voice.returned = false;
    voice.clear();
    begun.remove(voice);
    return prefix + text.text() + System.lineSeparator();
  }

  /** Shows what it has begun, if that has waited long enough. */
  void look(StreamLineBuffer voice, String prefix, long nowNs) {
    if (voice.length() > 0 && nowNs - voice.sinceNs >= WAITS_NS) {
      var text = TerminalText.of(voice.text(), voice.style).text();
      begun.put(voice, TerminalText.fit(prefix + text, columns));
      draw();
    }
  }

  void end(StreamLineBuffer voice, String prefix) {
    if (voice.length() > 0) {
      above(finished(voice, prefix));
    }
  }

  void erased() {
    if (!live.isEmpty()) {
      out.print(erase());
      forget();
    }
  }

  void settle() {
    if (!live.isEmpty()) {
      out.println();
      forget();
    }
  }

  private void forget() {
    state = "";
    begun.clear();
    live = List.of();
  }
}
