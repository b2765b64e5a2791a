package dev.muster.protocol.job;

/** Paths as users write them where no shell has read them before. */
public final class UserPath {
  private UserPath() {}

  /** Expands a leading {@code ~} to the user's home folder, as a shell does. */
  public static String expand(String text) {
    return text.equals("~") || text.startsWith("~/") ? home() + text.substring(1) : text;
  }

  /** The user's folder. */
  public static String home() {
    var home = System.getenv("HOME");
    return home == null || home.isEmpty() ? System.getProperty("user.home") : home;
  }
}
