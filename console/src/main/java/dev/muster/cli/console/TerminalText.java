package dev.muster.cli.console;

import dev.muster.master.page.PlainText;
import java.util.regex.Pattern;
import org.jline.utils.WCWidth;

/**
 * A line that a user's program printed, made fit for a terminal whose last lines are replaced in
 * place: colours stay, and all other control sequences are removed. Pure.
 *
 * @param text the line, which resets its colours at its end
 * @param style the colours that continue in the next line
 */
record TerminalText(String text, String style) {
  private static final String RESET = "\u001b[0m";
  private static final int STYLE_MAX = 200;
  private static final int TAB = 8;

  private static final Pattern COLOUR = Pattern.compile("\u001b\\[[0-9;:]*m");
  private static final Pattern NO_COLOUR = Pattern.compile("\u001b\\[0*m");

  /**
   * Keeps the part of a line that a terminal may show.
   *
   * @param line without its line break; only the text after its last carriage return is shown
   * @param style the style in effect at the end of the previous line
   */
  static TerminalText of(String line, String style) {
    var written = lastWritten(line);
    var text = new StringBuilder(style);
    var now = style;
    int at = 0;
    for (var found = PlainText.SEQUENCE.matcher(written); found.find(); at = found.end()) {
      characters(written, at, found.start(), text);
      if (COLOUR.matcher(found.group()).matches()) {
        boolean ends = NO_COLOUR.matcher(found.group()).matches();
        now = ends || now.length() > STYLE_MAX ? "" : now + found.group();
        text.append(found.group());
      }
    }
    characters(written, at, written.length(), text);
    return new TerminalText(now.isEmpty() ? text.toString() : text + RESET, now);
  }

  private static String lastWritten(String line) {
    int end = line.length();
    while (end > 0 && line.charAt(end - 1) == '\r') {
      end--;
    }
    return line.substring(line.lastIndexOf('\r', end - 1) + 1, end);
  }

  private static void characters(String from, int start, int end, StringBuilder to) {
    int first = to.length();
    for (int i = start; i < end; i++) {
      char c = from.charAt(i);
      if (c == '\b' && to.length() > first) {
        to.setLength(to.length() - 1);
      } else if (c == '\t' || !Character.isISOControl(c)) {
        to.append(c);
      }
    }
  }

  /** Cuts a text to one line of a terminal; a longer text would wrap and could not be replaced. */
  static String fit(String text, int columns) {
    var colours = COLOUR.matcher(text);
    int width = 0;
    for (int i = 0; i < text.length(); i += Character.charCount(text.codePointAt(i))) {
      while (colours.region(i, text.length()).lookingAt()) {
        i = colours.end();
      }
      if (i >= text.length()) {
        return text;
      }
      int wide = width(text.codePointAt(i));
      if (width + wide >= columns) {
        return text.substring(0, i) + (text.indexOf('\u001b') < 0 ? "" : RESET);
      }
      width += wide;
    }
    return text;
  }

  /** Returns a character's columns: 2 for East Asian characters and emoji, 0 for accents. */
  private static int width(int character) {
    return character == '\t' ? TAB : Math.max(0, WCWidth.wcwidth(character));
  }
}
