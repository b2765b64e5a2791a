package dev.muster.worker.link;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;

/** The frames that a connection has yet to send. Any thread may add; one at a time writes. */
final class FrameQueue {
  private static final int FRAMES_PER_RECORD = 64;

  private final LinkLimits limits;
  private final ArrayDeque<ByteBuffer> frames = new ArrayDeque<>();
  private long queuedBytes;
  private boolean completed;

  FrameQueue(LinkLimits limits) {
    this.limits = limits;
  }

  /** See {@link FrameSink#offer}. */
  synchronized boolean offer(byte[] frame) {
    if (completed) {
      return true;
    }
    queuedBytes += frame.length;
    if (queuedBytes > limits.outboundBytes() || frames.size() >= limits.outboundFrames()) {
      return false;
    }
    frames.add(ByteBuffer.wrap(frame));
    return true;
  }

  /** Takes no more frames. Returns false if that was so already. */
  synchronized boolean complete() {
    boolean first = !completed;
    completed = true;
    return first;
  }

  synchronized boolean isCompleted() {
    return completed;
  }

  /** Writes what the socket takes. Returns true once it has closed the output after the last. */
  boolean writeTo(LinkSocket socket) throws IOException {
    while (socket.flush()) {
      boolean last = isCompleted(); // Asked first, because no frame is queued after it.
      var next = nextFrames();
      if (next.length == 0) {
        return last && socket.closeOutput();
      } else if (!socket.write(next)) {
        break;
      }
    }
    return false;
  }

  private synchronized ByteBuffer[] nextFrames() {
    while (!frames.isEmpty() && !frames.peek().hasRemaining()) {
      queuedBytes -= frames.remove().capacity();
    }
    var next = new ByteBuffer[Math.min(frames.size(), FRAMES_PER_RECORD)];
    var queued = frames.iterator();
    for (int index = 0; index < next.length; index++) {
      next[index] = queued.next();
    }
    return next;
  }

  @Override
  public synchronized String toString() {
    return "queuedBytes=%d limitBytes=%d limitFrames=%d"
        .formatted(queuedBytes, limits.outboundBytes(), limits.outboundFrames());
  }
}
