package dev.muster.state.datagram;

import io.aeron.driver.DataPacketDispatcher;
import io.aeron.driver.MediaDriver;
import io.aeron.driver.media.UdpChannel;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicLong;
import org.agrona.concurrent.UnsafeBuffer;
import org.agrona.concurrent.status.AtomicCounter;

/**
 * A network that loses, doubles and swaps datagrams before the kernel joins them; each happens to
 * one datagram in a hundred.
 */
public final class Unruly {
  public final AtomicLong lost = new AtomicLong();
  public final AtomicLong swapped = new AtomicLong();
  public final AtomicLong doubled = new AtomicLong();
  public final AtomicLong joined = new AtomicLong();
  private final SplittableRandom random;

  /** The same seed gives the same faults. */
  public Unruly(long seed) {
    random = new SplittableRandom(seed);
  }

  /** Passes every datagram that this driver receives through this network. */
  public MediaDriver.Context between(MediaDriver.Context context) {
    return context.receiveChannelEndpointSupplier(Receiver::new);
  }

  private final class Receiver extends GroReceiver {
    private final ByteBuffer before = ByteBuffer.allocateDirect(1 << 16);
    private final UnsafeBuffer frames = new UnsafeBuffer(before);

    Receiver(
        UdpChannel channel,
        DataPacketDispatcher dispatcher,
        AtomicCounter status,
        MediaDriver.Context context) {
      super(channel, dispatcher, status, context);
    }

    @Override
    public InetSocketAddress receive(ByteBuffer buffer) {
      var from = super.receive(before);
      buffer.clear();
      if (from != null) {
        var datagrams = datagrams(before.position());
        joined.addAndGet(datagrams.size() > 1 ? 1 : 0);
        disturb(datagrams);
        for (var each : datagrams) {
          if (buffer.remaining() >= each.remaining()) { // the duplicates may not fit
            buffer.put(each.duplicate());
          }
        }
      }
      return buffer.position() == 0 ? null : from;
    }

    private List<ByteBuffer> datagrams(int length) {
      var all = new ArrayList<ByteBuffer>();
      for (int at = 0; at < length; ) {
        int bytes = Math.min(length - at, FrameBoundaries.frameBytes(frames, at));
        all.add(before.slice(at, bytes));
        at += bytes;
      }
      return all;
    }

    private void disturb(List<ByteBuffer> datagrams) {
      for (int i = datagrams.size() - 1; i >= 0; i--) {
        switch (random.nextInt(100)) {
          case 0 -> {
            datagrams.remove(i);
            lost.incrementAndGet();
          }
          case 1 -> {
            Collections.swap(datagrams, i, random.nextInt(datagrams.size()));
            swapped.incrementAndGet();
          }
          case 2 -> {
            datagrams.add(random.nextInt(datagrams.size()), datagrams.get(i));
            doubled.incrementAndGet();
          }
          default -> {}
        }
      }
    }
  }
}
