package dev.muster.state.bulk;

import static java.nio.charset.StandardCharsets.US_ASCII;

import dev.muster.state.datagram.UdpOffloadChannels;
import io.aeron.Aeron;
import io.aeron.driver.MediaDriver;
import io.aeron.driver.ThreadingMode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.agrona.CloseHelper;
import org.agrona.ErrorHandler;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A media driver inside this process and its client, both run by one {@link DriverThread}. It has
 * files only while it starts, so a process that is killed later leaves none.
 */
final class AeronMedia implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(AeronMedia.class);
  private static final int COUNTERS_BYTES = 1 << 20;
  private static final int COMMANDS_BYTES = 1 << 20;
  private static final long LINGER_NS = TimeUnit.SECONDS.toNanos(1);
  private static final long STATUS_NS = TimeUnit.MILLISECONDS.toNanos(10);

  /** The driver's counters, commands and reports take 12 MiB. */
  private static final long NEEDED_BYTES = 16L << 20;

  /**
   * Aeron's liveness timeouts would end a client or a stream after a pause of the process. Driver
   * and client cannot die separately, and the TCP connection tells whether a peer is alive.
   */
  private static final long NEVER_NS = TimeUnit.DAYS.toNanos(10_000);

  /** Between hosts that are near: a packet that is missing is lost, and asked for at once. */
  private static final long MISSING_NS = 1_000;

  /** Until it is asked for again, and until it is sent again if so. */
  private static final long MISSING_AGAIN_NS = 500_000;

  private final AeronSettings settings;
  private final boolean joined;
  private final DriverThread thread;
  private final MediaDriver driver;
  private final Aeron client;

  private AeronMedia(
      AeronSettings settings,
      boolean joined,
      DriverThread thread,
      MediaDriver driver,
      Aeron client) {
    this.settings = settings;
    this.joined = joined;
    this.thread = thread;
    this.driver = driver;
    this.client = client;
  }

  /**
   * @throws IOException no room in the directory, or the driver does not start
   */
  static AeronMedia start(AeronSettings settings) throws IOException {
    return start(settings, UdpOffloadChannels.supported(), context -> context);
  }

  /**
   * For tests: with a driver that is not as it should be.
   *
   * @param joined whether the kernel cuts and joins datagrams
   */
  static AeronMedia start(
      AeronSettings settings, boolean joined, UnaryOperator<MediaDriver.Context> change)
      throws IOException {
    var thread = new DriverThread();
    MediaDriver driver = null;
    try (var folder = MediaFolder.create(settings, NEEDED_BYTES)) {
      var context = context(settings, folder);
      AnonymousLogs.use(context);
      if (joined) {
        UdpOffloadChannels.use(context);
      }
      driver = MediaDriver.launchEmbedded(thread.watchSockets(change.apply(context)));
      var client = connect(driver);
      var driverCycle = driver.sharedAgentInvoker();
      var clientCycle = client.conductorAgentInvoker();
      thread.start(() -> driverCycle.invoke() + clientCycle.invoke());
      return new AeronMedia(settings, joined, thread, driver, client);
    } catch (IOException | RuntimeException | LinkageError e) {
      CloseHelper.quietCloseAll(thread, driver);
      throw new IOException("cannot start the media driver: error=" + e.getMessage(), e);
    }
  }

  private static MediaDriver.Context context(AeronSettings settings, MediaFolder folder) {
    int socketBytes = Math.min(2 * settings.windowBytes(), kernelLimit());
    return new MediaDriver.Context()
        .aeronDirectoryName(folder.driver().toString())
        .dirDeleteOnStart(true)
        .threadingMode(ThreadingMode.INVOKER)
        .clientLivenessTimeoutNs(NEVER_NS)
        .publicationUnblockTimeoutNs(2 * NEVER_NS)
        .imageLivenessTimeoutNs(NEVER_NS)
        .statusMessageTimeoutNs(STATUS_NS)
        .publicationTermBufferLength(settings.termBytes())
        .socketRcvbufLength(socketBytes)
        .socketSndbufLength(socketBytes)
        .initialWindowLength(Math.min(settings.windowBytes(), socketBytes))
        .counterValuesBufferLength(COUNTERS_BYTES)
        .conductorBufferLength(COMMANDS_BYTES + 768)
        .publicationLingerTimeoutNs(LINGER_NS)
        .nakUnicastDelayNs(MISSING_NS)
        .nakUnicastRetryDelayRatio(MISSING_AGAIN_NS / MISSING_NS)
        .retransmitUnicastLingerNs(MISSING_AGAIN_NS)
        .errorHandler(new ErrorLog());
  }

  private static Aeron connect(MediaDriver driver) {
    return Aeron.connect(
        new Aeron.Context()
            .aeronDirectoryName(driver.aeronDirectoryName())
            .useConductorAgentInvoker(true)
            .driverAgentInvoker(driver.sharedAgentInvoker())
            .driverTimeoutMs(TimeUnit.NANOSECONDS.toMillis(NEVER_NS))
            .errorHandler(new ErrorLog()));
  }

  /** Logs an error once in a row: a firewall on this host makes every datagram fail alike. */
  private static final class ErrorLog implements ErrorHandler {
    private String last = "";

    @Override
    public void onError(Throwable error) {
      if (!last.equals(error.toString())) {
        last = error.toString();
        LOG.info("media driver: {}", last, error.getCause());
      }
    }
  }

  /** What a socket may buffer at most; the driver refuses a window beyond it. */
  private static int kernelLimit() {
    try {
      var limits =
          Math.min(
              limit(Path.of("/proc/sys/net/core/rmem_max")),
              limit(Path.of("/proc/sys/net/core/wmem_max")));
      return (int) Math.min(limits, Integer.MAX_VALUE);
    } catch (IOException | NumberFormatException e) {
      return 128 << 10; // the driver's own default
    }
  }

  /** In one read: a second one of such a file finds its end, after the first digit if need be. */
  private static long limit(Path file) throws IOException {
    var text = new byte[32];
    try (var in = Files.newInputStream(file)) {
      return Long.parseLong(new String(text, 0, Math.max(0, in.read(text)), US_ASCII).strip());
    }
  }

  AeronSettings settings() {
    return settings;
  }

  /** What the driver sends at once, when datagrams have so many bytes. */
  int unitBytes(int datagramBytes) {
    return joined ? UdpOffloadChannels.unitBytes(datagramBytes) : datagramBytes;
  }

  /** Adds a publication or subscription. The caller keeps its interrupt status. */
  <T> T add(Function<Aeron, T> adding) {
    return thread.call(() -> adding.apply(client));
  }

  /** Closes publications and subscriptions; null is ignored. */
  void remove(AutoCloseable... streams) {
    try {
      thread.call(() -> {
        CloseHelper.quietCloseAll(streams);
        return null;
      });
    } catch (IllegalStateException e) {
      LOG.debug("the streams have ended with their driver", e);
    }
  }

  DriverThread thread() {
    return thread;
  }

  Aeron client() {
    return client;
  }

  @Override
  public void close() {
    thread.close();
    try (driver) {
      client.close();
    }
  }
}
