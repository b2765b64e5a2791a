package dev.muster.master.cluster;

import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/** The latest announcement of each other master while it is recent, and when to send one. Pure. */
final class Announcements {
  static final long RECENT_NS = TimeUnit.SECONDS.toNanos(5);
  private static final long REPEAT_NS = RECENT_NS / 4;

  private record Received(long atNs, Announcement announcement) {}

  private final Map<String, Received> latest = new TreeMap<>();
  private Announcement sent; // null before the first
  private long sentNs;

  /** Returns whether this master's own is to be sent now, and if so takes it as sent. */
  boolean sends(long nowNs, Announcement own) {
    if (own.equals(sent) && nowNs - sentNs < REPEAT_NS) {
      return false;
    }
    sent = own;
    sentNs = nowNs;
    return true;
  }

  void received(long nowNs, Announcement announcement) {
    latest.put(announcement.master(), new Received(nowNs, announcement));
  }

  /** Returns them by master; one that has fallen silent has none. */
  Map<String, Announcement> recent(long nowNs) {
    latest.values().removeIf(received -> nowNs - received.atNs() > RECENT_NS);
    var recent = new TreeMap<String, Announcement>();
    latest.forEach((master, received) -> recent.put(master, received.announcement()));
    return recent;
  }
}
