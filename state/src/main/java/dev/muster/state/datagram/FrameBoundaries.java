package dev.muster.state.datagram;

import static io.aeron.logbuffer.FrameDescriptor.FRAME_ALIGNMENT;
import static io.aeron.logbuffer.FrameDescriptor.frameVersion;
import static io.aeron.protocol.DataHeaderFlyweight.HEADER_LENGTH;
import static io.aeron.protocol.HeaderFlyweight.CURRENT_VERSION;
import static io.aeron.protocol.HeaderFlyweight.HDR_TYPE_DATA;
import static io.aeron.protocol.HeaderFlyweight.MIN_HEADER_LENGTH;

import io.aeron.logbuffer.FrameDescriptor;
import io.aeron.protocol.DataHeaderFlyweight;
import org.agrona.BitUtil;
import org.agrona.concurrent.UnsafeBuffer;

/**
 * Finds where to split memory that holds Aeron's frames one after the other. Nothing here depends
 * on the sizes of datagrams: a frame says how long it is. Pure.
 */
final class FrameBoundaries {
  /** The kernel cuts one write into that many datagrams at most. */
  static final int DATAGRAMS_MAX = 64;

  private FrameBoundaries() {}

  /**
   * Returns a frame's bytes on the wire. Padding and heartbeats send only their header.
   *
   * @return 0 if the bytes are no frame
   */
  static int frameBytes(UnsafeBuffer frames, int at) {
    int length = FrameDescriptor.frameLength(frames, at);
    if (FrameDescriptor.isPaddingFrame(frames, at) || length == 0) {
      return HEADER_LENGTH;
    }
    if (FrameDescriptor.frameType(frames, at) != HDR_TYPE_DATA) {
      return Math.max(0, length);
    }
    return length < HEADER_LENGTH ? 0 : BitUtil.align(length, FRAME_ALIGNMENT);
  }

  /**
   * How far one write may go whose datagrams have {@code datagram} bytes: frames of that size and
   * at most one shorter frame, which ends the write.
   *
   * @return the end of the last frame; the first frame is always included
   */
  static int sendable(UnsafeBuffer frames, int from, int to, int datagram) {
    int at = from + frameBytes(frames, from);
    for (int n = 1; at < to && n < DATAGRAMS_MAX && at - from == n * datagram; n++) {
      int bytes = frameBytes(frames, at);
      if (bytes > datagram) {
        break;
      }
      at += bytes;
    }
    return Math.min(at, to);
  }

  /**
   * How far frames follow each other in one term of one stream, as if they had come in one
   * datagram. The kernel also joins other frames to them: retransmissions, frames of another
   * stream, and frames without data.
   *
   * @param to the end of the received bytes
   * @return the end of the last of these frames, at most {@code to}; {@code from} if no whole frame
   *     is there
   */
  static int insertable(UnsafeBuffer frames, int from, int to) {
    int at = next(frames, from, to);
    if (at == from || !data(frames, from)) {
      return at;
    }
    int offset = DataHeaderFlyweight.termOffset(frames, from) - from;
    while (at < to
        && next(frames, at, to) > at
        && data(frames, at)
        && DataHeaderFlyweight.termOffset(frames, at) == offset + at
        && DataHeaderFlyweight.termId(frames, at) == DataHeaderFlyweight.termId(frames, from)
        && DataHeaderFlyweight.streamId(frames, at) == DataHeaderFlyweight.streamId(frames, from)
        && DataHeaderFlyweight.sessionId(frames, at)
            == DataHeaderFlyweight.sessionId(frames, from)) {
      at = next(frames, at, to);
    }
    return at;
  }

  /** Returns the end of this frame, or {@code at} if the bytes are no whole frame. */
  private static int next(UnsafeBuffer frames, int at, int to) {
    if (to - at < MIN_HEADER_LENGTH || frameVersion(frames, at) != CURRENT_VERSION) {
      return at;
    }
    int bytes = frameBytes(frames, at);
    return bytes >= MIN_HEADER_LENGTH && bytes <= to - at ? at + bytes : at;
  }

  /** Whether the frame has bytes to insert. A heartbeat has none, and stands alone. */
  private static boolean data(UnsafeBuffer frames, int at) {
    return FrameDescriptor.frameType(frames, at) == HDR_TYPE_DATA
        && FrameDescriptor.frameLength(frames, at) > HEADER_LENGTH;
  }
}
