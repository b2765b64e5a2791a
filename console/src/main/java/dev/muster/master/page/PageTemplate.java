package dev.muster.master.page;

import dev.muster.master.account.History;
import dev.muster.master.account.TimeClass;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.TreeSet;

/** What all pages have in common: one file that fetches nothing, in one style. */
public final class PageTemplate {
  private static final String STYLE = "page.css";

  private PageTemplate() {}

  /** Everything up to the first section. */
  public static void open(String title, Html page) {
    page.raw("<!doctype html><html lang=\"en\"><head><meta charset=\"utf-8\">");
    page.raw("<meta name=\"viewport\" content=\"width=device-width, initial-scale=1\">");
    page.add("<title>{}</title><style>", title).raw(text(STYLE)).raw("</style></head><body><main>");
  }

  /** Begins one. */
  public static void section(String title, String lead, Html page) {
    page.add("<section><h2>{}</h2><p class=\"lead\">{}</p>", title, lead);
  }

  /** Names the colours of a timeline. */
  public static void legend(History history, Html page) {
    page.raw("<ul class=\"legend\">");
    var shown = new TreeSet<TimeClass>();
    history.bands().forEach(band -> shown.add(band.what()));
    shown.add(TimeClass.DOWN);
    for (var some : shown) {
      page.add(
          "<li><svg viewBox=\"0 0 12 12\"><rect class=\"c-{}\" width=\"12\" height=\"12\""
              + " rx=\"2\"/></svg>{}</li>",
          some.text(),
          some == TimeClass.PRODUCTIVE ? "training" : some.text());
    }
    page.raw(
        "<li><svg viewBox=\"0 0 12 12\"><path class=\"fault\" d=\"M6 11l5"
            + " -10h-10z\"/></svg>fault</li></ul>");
  }

  /** A file beside this class. */
  public static String text(String name) {
    try (var in = PageTemplate.class.getResourceAsStream(name)) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
