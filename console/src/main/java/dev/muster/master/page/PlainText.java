package dev.muster.master.page;

import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** What others have written, so that it can only be read: it changes no colour, place or order. */
public final class PlainText {
  /** Control sequences, strings such as a title, short ones; one that is cut off ends the text. */
  public static final Pattern SEQUENCE =
      Pattern.compile(
          "\u001b(?:\\[[0-?]*[ -/]*[@-~]?"
              + "|[\\]PX^_][^\u0007\u001b]*(?:\u0007|\u001b\\\\)?"
              + "|[ -/]*[0-~]?)");

  /** Whatever else steers a terminal, and what turns the order of letters around. */
  private static final Pattern STEERS =
      Pattern.compile("[\\x00-\\x1f\\x7f-\\x9f\\u2028-\\u202e\\u2066-\\u2069&&[^\t]]");

  private static final Pattern ENDS = Pattern.compile("\\r*\\n|\\r+$");

  private PlainText() {}

  /** For one line, whatever it holds. */
  public static String line(String raw) {
    return STEERS.matcher(SEQUENCE.matcher(raw).replaceAll("")).replaceAll(" ");
  }

  /**
   * What a program has printed, as it would stand on paper: of a line that was written over, the
   * last.
   */
  public static String printed(String raw) {
    return ENDS.splitAsStream(raw)
        .map(line -> line(line.substring(line.lastIndexOf('\r') + 1)))
        .collect(Collectors.joining("\n"));
  }
}
