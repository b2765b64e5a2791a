package dev.muster.state.datagram;

import io.aeron.driver.MediaDriver;
import io.aeron.driver.media.SendChannelEndpoint;
import io.aeron.driver.media.UdpChannel;
import java.io.IOException;
import java.net.PortUnreachableException;
import java.nio.ByteBuffer;
import org.agrona.concurrent.UnsafeBuffer;
import org.agrona.concurrent.status.AtomicCounter;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sends the driver's buffer, which may have many frames, with one system call; each frame leaves as
 * a datagram of its own. Holds nothing back. Runs on the driver's sending thread.
 */
final class GsoSender extends SendChannelEndpoint {
  private static final Logger LOG = LoggerFactory.getLogger(GsoSender.class);
  private static final int REFUSALS_MAX = 3;

  private final UnsafeBuffer frames = new UnsafeBuffer(0, 0);
  private int datagram; // bytes of the longest frame so far
  private int refusals; // consecutive

  GsoSender(UdpChannel channel, AtomicCounter status, MediaDriver.Context context) {
    super(channel, status, context);
  }

  @Override
  public int send(ByteBuffer buffer) {
    int from = buffer.position();
    int to = buffer.limit();
    frames.wrap(buffer, 0, to);
    for (int at = from; at < to; at = buffer.limit()) {
      int end = end(at, to);
      buffer.limit(end).position(at);
      if (write(buffer, at) != end - at) {
        return at - from; // the driver tries again
      }
    }
    return to - from;
  }

  private int end(int at, int to) {
    int first = FrameBoundaries.frameBytes(frames, at);
    if (first > datagram && refusals < REFUSALS_MAX) {
      datagram = first;
      refusals = UdpOffloadOptions.cut(sendDatagramChannel, first) ? refusals : REFUSALS_MAX;
    }
    return refusals < REFUSALS_MAX
        ? FrameBoundaries.sendable(frames, at, to, datagram)
        : Math.min(at + first, to);
  }

  private int write(ByteBuffer buffer, int at) {
    int first = FrameBoundaries.frameBytes(frames, at);
    if (buffer.remaining() <= first) {
      return super.send(buffer);
    }
    try {
      int sent = sendDatagramChannel.write(buffer);
      refusals = 0;
      return sent;
    } catch (PortUnreachableException e) {
      return 0; // the peer has left, or does not listen yet
    } catch (IOException e) {
      refused(e);
      buffer.limit(at + first).position(at);
      return super.send(buffer);
    }
  }

  /**
   * Counts a refusal by the network interface or by the route to the peer, rather than by the
   * socket.
   */
  private void refused(IOException cause) {
    if (++refusals == REFUSALS_MAX) {
      UdpOffloadOptions.cut(sendDatagramChannel, 0);
      LOG.warn(
          "UDP segmentation offload is not available on the route to {}, sending is"
              + " slower: datagramBytes={}"
              + " cause={}",
          connectAddress,
          datagram,
          cause.toString());
    }
  }
}
