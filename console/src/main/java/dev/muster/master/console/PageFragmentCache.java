package dev.muster.master.console;

import java.util.HashMap;
import java.util.Map;
import java.util.function.Supplier;

/**
 * Parts of a page as they were drawn last, each with what it was drawn from: most of a large run
 * stays the same from one second to the next. One thread.
 */
final class PageFragmentCache {
  /**
   * A picture is this many points wide: what has passed since it was drawn shows once it is one.
   */
  private static final long POINTS = 1000;

  private static final long SECOND_NS = 1_000_000_000L;

  private final Map<String, Drawn> parts = new HashMap<>();

  private record Drawn(Object from, String markup) {}

  /**
   * The same markup while it would be drawn from the same.
   *
   * @param from compared with what the last one was drawn from
   */
  String part(String id, Object from, Supplier<String> draws) {
    var last = parts.get(id);
    if (last == null || !last.from().equals(from)) {
      last = new Drawn(from, draws.get());
      parts.put(id, last);
    }
    return last.markup();
  }

  /**
   * Returns the cache key for charts of the whole run. It changes every second at first, then ever
   * more rarely.
   */
  static long moment(long elapsedNs) {
    long every = Math.max(1, Long.highestOneBit(elapsedNs / POINTS / SECOND_NS));
    return elapsedNs / SECOND_NS / every * every;
  }
}
