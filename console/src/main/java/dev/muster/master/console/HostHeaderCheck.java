package dev.muster.master.console;

import java.util.regex.Pattern;

/** Limits the console to requests that address this machine by a loopback name. Pure. */
final class HostHeaderCheck {
  private static final Pattern HERE =
      Pattern.compile("(?:127\\.0\\.0\\.1|localhost|\\[::1])(?::\\d{1,5})?");

  private HostHeaderCheck() {}

  /**
   * Another name that leads here belongs to another site, whose page must not read or act; a tunnel
   * has another port.
   *
   * @param origin null: not asked by a page
   */
  static boolean here(String host, String origin) {
    return host != null
        && HERE.matcher(host).matches()
        && (origin == null || origin.equals("http://" + host));
  }
}
