package dev.muster.cli.console;

import dev.muster.master.page.Words;
import java.util.Locale;

/** Numbers as people read them; an unknown one (NaN) is {@code -}. */
public final class Figures {
  private Figures() {}

  /** Three digits and a letter: 987, 12.3k, 4.56M. */
  public static String rate(double value) {
    return Double.isFinite(value) ? Words.rate(value) : "-";
  }

  public static String loss(double value) {
    return Double.isFinite(value) ? Words.loss(value) : "-";
  }

  public static String ms(double value) {
    return Double.isFinite(value) ? format(value < 10 ? "%.1f" : "%.0f", value) : "-";
  }

  /** 45 s, 3:07, 2:03:00. */
  public static String duration(double seconds) {
    if (!Double.isFinite(seconds) || seconds < 0) {
      return "-";
    }
    long s = Math.round(seconds);
    if (s < 60) {
      return s + " s";
    }
    return s < 3600
        ? format("%d:%02d", s / 60, s % 60)
        : format("%d:%02d:%02d", s / 3600, s / 60 % 60, s % 60);
  }

  public static String bytes(long bytes) {
    if (bytes < 1024) {
      return bytes + " B";
    }
    double value = bytes;
    int unit = -1;
    for (; value >= 1024 && unit < 3; unit++) {
      value /= 1024;
    }
    return (value < 10 ? format("%.1f", value) : format("%.0f", value))
        + " "
        + new String[] {"KiB", "MiB", "GiB", "TiB"}[unit];
  }

  public static String count(long n, String one, String many) {
    return n + " " + (n == 1 ? one : many);
  }

  /** Locale-free: golden texts and scripts depend on it. */
  public static String format(String format, Object... values) {
    return String.format(Locale.ROOT, format, values);
  }
}
