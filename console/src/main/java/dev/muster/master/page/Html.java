package dev.muster.master.page;

/** Text that becomes markup. Whatever comes from a drill goes through {@link #text}. */
public final class Html {
  private final StringBuilder out = new StringBuilder(1 << 16);

  /** Escaped, and without what would steer a reader's eye ({@link PlainText}). */
  public static String text(String raw) {
    return raw.chars().allMatch(Html::harmless)
        ? raw
        : PlainText.printed(raw)
            .replace("&", "&amp;")
            .replace("<", "&lt;")
            .replace(">", "&gt;")
            .replace("\"", "&quot;")
            .replace("'", "&#39;");
  }

  private static boolean harmless(int c) {
    return c >= ' ' && c < 0x7f && "&<>\"'".indexOf(c) < 0 || c > 0x9f && c < 0x2028;
  }

  /** Coordinates: a tenth of a pixel is enough. */
  public static String px(double value) {
    long tenths = Math.round(value * 10); // a page of a large fleet has many of them
    long rest = Math.abs(tenths % 10);
    return (tenths < 0 && tenths > -10 ? "-0" : Long.toString(tenths / 10))
        + (rest == 0 ? "" : "." + rest);
  }

  /** As it is. */
  public Html raw(String markup) {
    out.append(markup);
    return this;
  }

  /** {@code template} with each {@code {}} replaced by an escaped argument. */
  public Html add(String template, Object... arguments) {
    int from = 0;
    for (var argument : arguments) {
      int at = template.indexOf("{}", from);
      out.append(template, from, at);
      out.append(argument instanceof Double d ? px(d) : text(String.valueOf(argument)));
      from = at + 2;
    }
    out.append(template, from, template.length());
    return this;
  }

  @Override
  public String toString() {
    return out.toString();
  }
}
