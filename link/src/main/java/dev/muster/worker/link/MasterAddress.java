package dev.muster.worker.link;

import java.net.InetSocketAddress;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/** Where the next attempt to reach the master goes; empty: that is not known yet. */
@FunctionalInterface
public interface MasterAddress extends Supplier<Optional<InetSocketAddress>> {
  /**
   * A master that does not lead says who does.
   *
   * @param leader HOST:PORT
   * @return false if no leader is reachable there; the master that was asked will say when another
   *     one leads
   */
  default boolean named(String leader) {
    return true;
  }

  /** Whether this is where the latest attempt went. */
  default boolean asked(String leader) {
    return false;
  }

  /** Returns the round of the latest attempt; 0 unless the run is a named one. */
  default long round() {
    return 0;
  }

  /** Returns whether another master has taken the place of the one that was tried last. */
  default boolean isOutdated() {
    return false;
  }

  /** The attempt has succeeded. */
  default void reached() {}

  /** The master that was reached has fallen silent, or its link has ended. */
  default void lost() {}

  /** Returns the addresses of all masters, if there are several. */
  default List<InetSocketAddress> all() {
    return List.of();
  }
}
