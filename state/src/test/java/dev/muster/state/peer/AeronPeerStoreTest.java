package dev.muster.state.peer;

import dev.muster.state.bulk.AeronSettings;
import dev.muster.state.bulk.BulkLimits;
import dev.muster.state.bulk.BulkTransport;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class AeronPeerStoreTest extends PeerStoreContract {
  @TempDir private Path media;

  @Override
  BulkTransport transport(BulkLimits limits) throws IOException {
    return BulkTransport.aeron(KEY, limits, AeronSettings.in(media));
  }
}
