package dev.muster.state.peer;

import dev.muster.state.bulk.BulkLimits;
import dev.muster.state.bulk.BulkTransport;

class TcpPeerStoreTest extends PeerStoreContract {
  @Override
  BulkTransport transport(BulkLimits limits) {
    return BulkTransport.tcp(KEY, limits);
  }
}
