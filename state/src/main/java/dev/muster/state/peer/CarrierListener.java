package dev.muster.state.peer;

import dev.muster.protocol.job.BulkCarrier;
import java.net.InetSocketAddress;

/** Learns whether Aeron or TCP carries snapshots to and from each peer on another host. */
@FunctionalInterface
public interface CarrierListener {
  /**
   * Reports the first choice for a peer, or a change. Called on any thread; must not block.
   *
   * @param carrier never {@link BulkCarrier#AUTO}
   */
  void chosen(InetSocketAddress peer, BulkCarrier carrier, String reason);
}
