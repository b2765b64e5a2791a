package dev.muster.cli.process;

import dev.muster.protocol.job.Revision;
import java.util.regex.Pattern;

/**
 * Removes the arguments of reloads, as {@link Revision#describe} prints them, from the events and
 * the report that go to the checkpoint location. The run folder keeps them. Pure.
 */
final class PublishedFiles {
  private static final String DESCRIBED = "the (?:arguments|settings) ";
  private static final Pattern IN_JSON = Pattern.compile(DESCRIBED + "(?:[^\"\\\\]++|\\\\.)*+");
  private static final Pattern IN_HTML = Pattern.compile(DESCRIBED + "[^\"<]*+");
  private static final String HIDDEN = "other arguments or settings";

  private PublishedFiles() {}

  /** Returns a file's text without the arguments of reloads and the rest of their sentences. */
  static String withoutArguments(String name, String text) {
    var described = name.endsWith(".html") ? IN_HTML : IN_JSON;
    return text.contains("reload") ? described.matcher(text).replaceAll(HIDDEN) : text;
  }
}
