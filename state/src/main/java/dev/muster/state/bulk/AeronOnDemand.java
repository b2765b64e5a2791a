package dev.muster.state.bulk;

import java.io.IOException;
import java.time.Duration;

/** Starts the media driver when the first connection switches to Aeron. Thread-safe. */
final class AeronOnDemand implements CarrierSwitch.Carriers, AutoCloseable {
  private final AeronSettings settings;
  private final boolean encrypted;
  private AeronMedia media; // null until a connection needs it
  private boolean closed;

  AeronOnDemand(AeronSettings settings, boolean encrypted) {
    this.settings = settings;
    this.encrypted = encrypted;
  }

  @Override
  public Carrier of(Link link, Duration stall) throws TransferException {
    var carrier = new AeronCarrier(link, media(), stall.toMillis());
    return encrypted ? new BlockCipher(carrier, link.peer()) : carrier;
  }

  private synchronized AeronMedia media() throws TransferException {
    if (closed) {
      throw TransferException.refused("the transport is closed");
    }
    try {
      if (media == null) {
        media = AeronMedia.start(settings);
      }
      return media;
    } catch (IOException | LinkageError e) { // a JVM without Agrona's flag fails to link
      throw TransferException.refused("Aeron does not start: " + e.getMessage());
    }
  }

  @Override
  public synchronized void close() {
    if (!closed && media != null) {
      media.close();
    }
    closed = true;
  }
}
