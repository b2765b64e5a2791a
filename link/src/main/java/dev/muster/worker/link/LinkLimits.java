package dev.muster.worker.link;

import java.time.Duration;

/**
 * Bounds of one link.
 *
 * @param handshake time for connecting peers to prove themselves; too short: a busy machine cannot
 *     connect, too long: strangers hold connections
 * @param silence a client takes the link for dead after hearing nothing this long; must be several
 *     beats
 * @param doubt silence after which a client asks whether the other host is there, and ends the link
 *     if it is not; too short: needless packets; zero: never
 * @param outboundFrames messages waiting to be sent; one more closes the link, because a peer that
 *     does not read is gone
 * @param outboundBytes the same in bytes
 * @param unregistered connections that may be open at once before they registered a node
 */
public record LinkLimits(
    Duration handshake,
    Duration silence,
    Duration doubt,
    int outboundFrames,
    long outboundBytes,
    int unregistered) {
  /** A job with more workers is large: its master is set up for throughput, not a quick start. */
  public static final int FEW_WORKERS = 512;

  private static final int UNREGISTERED_MAX = 8192;

  public static final LinkLimits DEFAULT =
      new LinkLimits(
          Duration.ofSeconds(5), Duration.ofSeconds(10), Duration.ZERO, 8192, 16L << 20, 64);

  /** Limits for links with TLS: the first handshake of a JVM takes seconds on a busy host. */
  public static final LinkLimits ENCRYPTED =
      new LinkLimits(
          Duration.ofSeconds(20),
          DEFAULT.silence,
          DEFAULT.doubt,
          DEFAULT.outboundFrames,
          DEFAULT.outboundBytes,
          DEFAULT.unregistered);

  /**
   * Limits for an agent that has several masters: it tries the next one soon, even when a master
   * only stalls.
   */
  public static final LinkLimits OF_SEVERAL =
      new LinkLimits(
          ENCRYPTED.handshake,
          DEFAULT.silence,
          Duration.ofMillis(700),
          DEFAULT.outboundFrames,
          DEFAULT.outboundBytes,
          DEFAULT.unregistered);

  /** Returns the same for a master, to which the nodes of so many workers may connect at once. */
  public LinkLimits admitting(int workers) {
    int most = Math.clamp(workers, unregistered, UNREGISTERED_MAX);
    return new LinkLimits(handshake, silence, doubt, outboundFrames, outboundBytes, most);
  }

  /** For an end of a link. */
  public static LinkLimits of(LinkIdentity identity) {
    return identity.tls() == null ? DEFAULT : ENCRYPTED;
  }
}
