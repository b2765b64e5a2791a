package dev.muster.state.peer;

import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Remembers for each peer whether Aeron or TCP carries its snapshots, and decides when to check
 * that again. It reads no clock. Thread-safe.
 */
final class CarrierChoices {
  /**
   * The cause of a fallback may pass, such as a busy host, so Aeron is tried again at doubling
   * intervals.
   */
  static final long RETRY_NS_MIN = TimeUnit.SECONDS.toNanos(10);

  static final long RETRY_NS_MAX = TimeUnit.MINUTES.toNanos(10);

  /** TCP must win by this factor, because short measurements on a training host are noisy. */
  private static final double TCP_FACTOR_MIN = 1.5;

  private record Choice(boolean aeron, boolean measured, long atNs, long retryNs) {}

  private final Map<InetSocketAddress, Choice> choices = new HashMap<>();
  private boolean probesPass = true;

  static boolean tcpClearlyFaster(long tcpNs, long aeronNs) {
    return aeronNs > TCP_FACTOR_MIN * tcpNs;
  }

  synchronized boolean known(InetSocketAddress peer) {
    return choices.containsKey(peer);
  }

  synchronized void forget(InetSocketAddress peer) {
    choices.remove(peer);
  }

  synchronized boolean usesAeron(InetSocketAddress peer) {
    return known(peer) && choices.get(peer).aeron();
  }

  /** Whether a transfer should wait for a probe: not while the last peer was left to TCP. */
  synchronized boolean worthWaiting() {
    return probesPass;
  }

  /** Records that a transfer has waited for a probe in vain. */
  synchronized void waitedInVain() {
    probesPass = false;
  }

  /**
   * Returns whether to check a peer after a copy.
   *
   * @param large whether the copy was large enough to justify a measurement
   */
  synchronized boolean checkDue(InetSocketAddress peer, boolean large, long nowNs) {
    var choice = choices.get(peer);
    return choice != null
        && (choice.aeron()
            ? large && !choice.measured()
            : nowNs - choice.atNs() >= choice.retryNs());
  }

  /** Chooses Aeron, and returns whether the choice has changed. */
  synchronized boolean chooseAeron(InetSocketAddress peer, boolean measured) {
    var before = choices.get(peer);
    choices.put(peer, new Choice(true, measured, 0, before == null ? 0 : before.retryNs()));
    probesPass = true;
    return before == null || !before.aeron();
  }

  /** Chooses TCP, and returns whether the choice has changed. */
  synchronized boolean chooseTcp(InetSocketAddress peer, long nowNs) {
    var before = choices.get(peer);
    long retryNs =
        Math.clamp(before == null ? 0 : 2 * before.retryNs(), RETRY_NS_MIN, RETRY_NS_MAX);
    choices.put(peer, new Choice(false, false, nowNs, retryNs));
    probesPass = false;
    return before == null || before.aeron();
  }
}
