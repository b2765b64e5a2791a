package dev.muster.state.bulk;

import dev.muster.state.bulk.TransferException.Kind;
import io.aeron.ExclusivePublication;
import io.aeron.Publication;
import io.aeron.protocol.DataHeaderFlyweight;
import java.nio.ByteBuffer;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Writes blocks into a publication: a message that begins with the frame, and more messages until
 * all of its payload is there. One thread.
 */
final class AeronSender {
  private final Link link;
  private final ExclusivePublication publication;
  private final int messageBytes;
  private final ByteBuffer header = ByteBuffer.allocateDirect(Frame.BYTES);
  private final UnsafeBuffer frameBuffer = new UnsafeBuffer(header);
  private final UnsafeBuffer blockBuffer = new UnsafeBuffer(0, 0);

  /**
   * @param datagramBytes with Aeron's header; each message fills one, the last of a block as it
   *     comes
   */
  AeronSender(Link link, ExclusivePublication publication, int datagramBytes) {
    this.link = link;
    this.publication = publication;
    this.messageBytes = datagramBytes - DataHeaderFlyweight.HEADER_LENGTH;
  }

  void send(Frame frame, ByteBuffer block, Patience patience) throws TransferException {
    frame.put(header.clear());
    blockBuffer.wrap(block);
    for (int at = 0; at < frame.bytes(); ) {
      int room = at == 0 ? messageBytes - Frame.BYTES : messageBytes;
      int bytes = Math.min(room, frame.bytes() - at);
      while (!taken(offer(at, bytes))) {
        patience.wait(false);
      }
      patience.wait(true);
      at += bytes;
    }
  }

  private long offer(int at, int bytes) {
    return at == 0
        ? publication.offer(frameBuffer, 0, Frame.BYTES, blockBuffer, 0, bytes)
        : publication.offer(blockBuffer, at, bytes);
  }

  private boolean taken(long position) throws TransferException {
    if (position == Publication.CLOSED || position == Publication.MAX_POSITION_EXCEEDED) {
      throw link.closed()
          ? link.ended(null)
          : TransferException.of(
              Kind.LOST, "the stream ended: peer=" + link.peer() + " result=" + position);
    }
    return position > 0;
  }
}
