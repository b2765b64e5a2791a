package dev.muster.state.datagram;

import io.aeron.driver.MediaDriver;

/**
 * Lets Aeron's Java driver send and receive many datagrams with one system call, where the kernel
 * can. Publications then need a unit of {@link #unitBytes}, and messages that fill a datagram each.
 */
public final class UdpOffloadChannels {
  private static final int UNIT_BYTES_MAX = 65_504; // of one write, a multiple of 32

  private UdpOffloadChannels() {}

  /** Whether this machine supports both offloads. */
  public static boolean supported() {
    return UdpOffloadOptions.supported();
  }

  /** Makes a driver send and receive with offload. */
  public static MediaDriver.Context use(MediaDriver.Context context) {
    return context
        .sendChannelEndpointSupplier(GsoSender::new)
        .receiveChannelEndpointSupplier(GroReceiver::new);
  }

  /**
   * Returns the bytes that the driver hands over at once, which the driver takes for its MTU.
   *
   * @param datagramBytes the size of one datagram, a multiple of 32
   */
  public static int unitBytes(int datagramBytes) {
    int most = Math.min(UNIT_BYTES_MAX / datagramBytes, FrameBoundaries.DATAGRAMS_MAX);
    return Math.max(1, most) * datagramBytes;
  }
}
