package dev.muster.master.job.group;

import dev.muster.protocol.Group;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;

/** Rare but legal ways of a group, which only simulations ever take. */
final class GroupBuggify {
  private static final long SOON_NS = 1_000_000L;

  private GroupBuggify() {}

  static boolean taken(Buggify point, Group group, Effects<?> fx) {
    return fx.buggified(point, group.generation().number());
  }

  /** The wait, or a shorter one where {@code sooner} is taken. */
  static long waitNs(Buggify sooner, long ns, Group group, Effects<?> fx) {
    return taken(sooner, group, fx) ? soon(ns) : ns;
  }

  /** An eighth of a wait, and more than nothing. */
  static long soon(long ns) {
    return Math.min(ns, SOON_NS + ns / 8);
  }
}
