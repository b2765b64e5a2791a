package dev.muster.master.wiring;

import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/**
 * Decides when a master exits because other masters belong to another run or release. A master of a
 * run that has begun stays as long as a majority could still form, so a mistyped command on one
 * host never ends the run. Pure.
 */
final class MasterMismatch {
  /** Time for the other masters to connect and report the same difference. */
  static final long GRACE_NS = TimeUnit.SECONDS.toNanos(3);

  private final int masters;
  private boolean hopeless;
  private long sinceNs;

  MasterMismatch(int masters) {
    this.masters = masters;
  }

  /**
   * Returns why this master exits; empty if it stays.
   *
   * @param founded whether all masters have met before, which a new run needs
   * @param differences by address of the other master
   */
  Optional<String> look(long nowNs, boolean founded, Map<String, String> differences) {
    boolean before = hopeless;
    hopeless = differences.size() > (founded ? masters / 2 : 0);
    sinceNs = before ? sinceNs : nowNs;
    if (!hopeless || nowNs - sinceNs < GRACE_NS) {
      return Optional.empty();
    }
    return Optional.of(
        new TreeMap<>(differences)
            .entrySet().stream()
                .map(each -> "master " + each.getKey() + " does not match: " + each.getValue())
                .collect(Collectors.joining("\n")));
  }
}
