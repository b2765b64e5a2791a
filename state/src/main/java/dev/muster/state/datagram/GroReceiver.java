package dev.muster.state.datagram;

import static io.aeron.driver.status.SystemCounterDescriptor.INVALID_PACKETS;

import io.aeron.driver.DataPacketDispatcher;
import io.aeron.driver.MediaDriver;
import io.aeron.driver.media.ReceiveChannelEndpoint;
import io.aeron.driver.media.UdpChannel;
import io.aeron.logbuffer.FrameDescriptor;
import io.aeron.protocol.DataHeaderFlyweight;
import io.aeron.protocol.HeaderFlyweight;
import io.aeron.protocol.RttMeasurementFlyweight;
import io.aeron.protocol.SetupFlyweight;
import java.net.InetSocketAddress;
import org.agrona.concurrent.UnsafeBuffer;
import org.agrona.concurrent.status.AtomicCounter;

/**
 * Takes datagrams that the kernel has joined, and splits them where a frame does not continue the
 * previous frame. Runs on the driver's receiving thread.
 */
class GroReceiver extends ReceiveChannelEndpoint {
  private final AtomicCounter invalid;
  private final UnsafeBuffer part = new UnsafeBuffer(0, 0);
  private final DataHeaderFlyweight data = new DataHeaderFlyweight();
  private final SetupFlyweight setup = new SetupFlyweight();
  private final RttMeasurementFlyweight roundTrip = new RttMeasurementFlyweight();

  GroReceiver(
      UdpChannel channel,
      DataPacketDispatcher dispatcher,
      AtomicCounter status,
      MediaDriver.Context context) {
    super(channel, dispatcher, status, context);
    invalid = context.systemCounters().get(INVALID_PACKETS);
  }

  /** Turns GRO on. Without GRO, each read has one datagram, which the same code handles. */
  @Override
  public void openChannel() {
    super.openChannel();
    if (receiveDatagramChannel != null) {
      UdpOffloadOptions.join(receiveDatagramChannel);
    }
  }

  @Override
  public int onDataPacket(
      DataHeaderFlyweight first, UnsafeBuffer joined, int length, InetSocketAddress from, int by) {
    return take(joined, length, from, by);
  }

  @Override
  public void onSetupMessage(
      SetupFlyweight first, UnsafeBuffer joined, int length, InetSocketAddress from, int by) {
    take(joined, length, from, by);
  }

  @Override
  public void onRttMeasurement(
      RttMeasurementFlyweight first,
      UnsafeBuffer joined,
      int length,
      InetSocketAddress from,
      int by) {
    take(joined, length, from, by);
  }

  private int take(UnsafeBuffer joined, int length, InetSocketAddress from, int by) {
    int applied = 0;
    int end;
    for (int at = 0; at < length; at = end) {
      end = FrameBoundaries.insertable(joined, at, length);
      if (end == at) {
        invalid.increment();
        break;
      }
      applied += dispatch(joined, at, end - at, from, by);
    }
    return applied;
  }

  private int dispatch(UnsafeBuffer joined, int at, int bytes, InetSocketAddress from, int by) {
    part.wrap(joined, at, bytes);
    switch (FrameDescriptor.frameType(part, 0)) {
      case HeaderFlyweight.HDR_TYPE_DATA, HeaderFlyweight.HDR_TYPE_PAD -> {
        data.wrap(part);
        return super.onDataPacket(data, part, bytes, from, by);
      }
      case HeaderFlyweight.HDR_TYPE_SETUP -> {
        setup.wrap(part);
        super.onSetupMessage(setup, part, bytes, from, by);
      }
      case HeaderFlyweight.HDR_TYPE_RTTM -> {
        roundTrip.wrap(part);
        super.onRttMeasurement(roundTrip, part, bytes, from, by);
      }
      default -> invalid.increment();
    }
    return 0;
  }
}
