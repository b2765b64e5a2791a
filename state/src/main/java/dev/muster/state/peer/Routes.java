package dev.muster.state.peer;

import dev.muster.protocol.job.BulkCarrier;
import dev.muster.state.bulk.BulkLimits;
import dev.muster.state.bulk.BulkTransport;
import dev.muster.state.bulk.TransferException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs each transfer over Aeron or TCP, as {@code muster.transport} asks. Thread-safe.
 *
 * <p>Under {@code auto}, the first transfer with a peer starts a probe on another thread. The
 * transfer waits briefly for the result and otherwise takes TCP, so a firewall that drops UDP costs
 * a recovery no timeout. Both carriers are measured later, after a large copy, when nothing waits
 * for the result.
 */
final class Routes implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(Routes.class);

  /** Enough to start both media drivers on hosts that are not overloaded. */
  private static final Duration PROBE_WAIT = Duration.ofMillis(750);

  /** Short, because a false alarm only moves a pair to TCP for a while. */
  private static final Duration STALL = Duration.ofSeconds(3);

  /** The first measurements run code that the JVM has not compiled yet. */
  private static final int MEASUREMENTS_MAX = 16;

  private static final long COMPARISON_NS_MAX = Duration.ofSeconds(5).toNanos();

  private static final int WARM_UP_FETCHES = 48;

  private final InetAddress own;
  private final Duration stall;
  private final Calls.Transfer<Long> measurement;
  private final Calls tcp;
  private final Calls aeron;
  private final CarrierChoices choices = new CarrierChoices();
  private final Map<InetSocketAddress, Thread> checks = new ConcurrentHashMap<>();
  private volatile BulkCarrier setting = BulkCarrier.TCP;
  private volatile CarrierListener listener = (_, _, _) -> {};
  private volatile boolean isUsed;
  private volatile boolean closed;

  Routes(BulkTransport transport, InetAddress own) {
    this(transport, own, STALL, HealthCheckPayload::fetchNs);
  }

  /** For tests; {@code measurement} returns how long the health check's payload takes, in ns. */
  Routes(
      BulkTransport transport, InetAddress own, Duration stall, Calls.Transfer<Long> measurement) {
    this.measurement = measurement;
    this.own = own;
    this.stall = stall;
    this.tcp = new Calls(transport::connect);
    this.aeron = new Calls(peer -> transport.connectAeron(peer, stallLimit()));
  }

  private Duration stallLimit() {
    return setting == BulkCarrier.AUTO ? stall : BulkLimits.DEFAULT.silence();
  }

  void use(BulkCarrier carrier, CarrierListener choicesGoTo) {
    listener = choicesGoTo;
    setting = carrier;
  }

  <T> T overTcp(InetSocketAddress peer, Calls.Transfer<T> transfer) throws TransferException {
    return tcp.run(peer, transfer);
  }

  /** Runs a transfer on the caller's thread, and again over TCP if Aeron fails. */
  <T> T run(InetSocketAddress peer, Calls.Transfer<T> transfer) throws TransferException {
    isUsed = true;
    if (own.equals(peer.getAddress())) {
      return tcp.run(peer, transfer); // the peer is on this host
    }
    return switch (setting) {
      case TCP -> {
        chooseTcp(peer, "muster.transport = tcp");
        yield tcp.run(peer, transfer);
      }
      case AERON -> {
        chooseAeron(peer, true, "muster.transport = aeron");
        yield aeron.run(peer, transfer);
      }
      case AUTO -> {
        awaitFirstProbe(peer);
        yield choices.usesAeron(peer) ? withFallback(peer, transfer) : tcp.run(peer, transfer);
      }
    };
  }

  /** See {@link PeerStore#warmUp}. */
  void warmUp(InetSocketAddress self) throws TransferException {
    var likely = setting == BulkCarrier.TCP ? tcp : aeron;
    try {
      for (int count = 0; count < WARM_UP_FETCHES && !isUsed; count++) {
        likely.run(self, measurement);
      }
    } finally {
      likely.forget(self);
    }
  }

  /** The next transfer with this address chooses its carrier again, and reports the choice. */
  void forget(InetSocketAddress peer) {
    choices.forget(peer);
  }

  /**
   * Falls back to TCP only if the carrier has failed. Any other failure would recur over TCP, or
   * the retry would undo its cause, such as the dropping of a copy.
   */
  private <T> T withFallback(InetSocketAddress peer, Calls.Transfer<T> transfer)
      throws TransferException {
    try {
      return aeron.run(peer, transfer);
    } catch (TransferException e) {
      if (!e.carrierFailed() || closed) {
        throw e;
      }
      chooseTcp(peer, "Aeron failed: " + e.getMessage());
      return tcp.run(peer, transfer);
    } catch (RuntimeException e) {
      T result = tcp.run(peer, transfer); // throws again if the cause is not Aeron
      chooseTcp(peer, "Aeron failed: " + e);
      return result;
    }
  }

  private void awaitFirstProbe(InetSocketAddress peer) {
    if (choices.known(peer)) {
      return;
    }
    final boolean waits = choices.worthWaiting();
    var check = check(peer, () -> probe(peer));
    try {
      if (waits && !check.join(PROBE_WAIT)) {
        choices.waitedInVain();
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  private void probe(InetSocketAddress peer) throws TransferException {
    aeron.run(peer, _ -> null); // opening a connection probes it
    chooseAeron(peer, false, "UDP gets through in both directions");
  }

  /**
   * Checks the choice for a peer on another thread, if that is due. After a small copy, measuring
   * would cost more than the faster carrier can save.
   */
  void copied(InetSocketAddress peer, long bytes) {
    boolean large = bytes >= HealthCheckPayload.BYTES;
    if (setting == BulkCarrier.AUTO && choices.checkDue(peer, large, System.nanoTime())) {
      check(peer, large ? () -> compare(peer) : () -> probe(peer));
    }
  }

  /** Repeats the exchange of the node health check in turns, until Aeron has kept up once. */
  private void compare(InetSocketAddress peer) throws TransferException {
    final long startNs = System.nanoTime();
    long aeronNs = Long.MAX_VALUE;
    long tcpNs = Long.MAX_VALUE;
    boolean slower = true;
    for (int count = 1; count <= MEASUREMENTS_MAX; count++) {
      aeronNs = Math.min(aeronNs, aeron.run(peer, measurement));
      tcpNs = Math.min(tcpNs, tcp.run(peer, measurement));
      slower = CarrierChoices.tcpClearlyFaster(tcpNs, aeronNs);
      if (count > 1 && (!slower || System.nanoTime() - startNs > COMPARISON_NS_MAX)) {
        break;
      }
    }
    var rates =
        "Aeron moves "
            + HealthCheckPayload.rate(aeronNs)
            + " and TCP "
            + HealthCheckPayload.rate(tcpNs);
    LOG.info("transports compared: peer={} {}", peer, rates);
    if (slower) {
      chooseTcp(peer, "TCP is clearly faster: " + rates);
      aeron.forget(peer);
    } else {
      chooseAeron(peer, true, rates);
    }
  }

  @FunctionalInterface
  private interface Check {
    void run() throws TransferException;
  }

  /** Returns the thread of the peer's check, which is started unless one is under way. */
  private Thread check(InetSocketAddress peer, Check check) {
    return checks.computeIfAbsent(
        peer,
        _ ->
            Thread.ofPlatform().daemon().name("transport-check").start(() -> checked(peer, check)));
  }

  private void checked(InetSocketAddress peer, Check check) {
    try {
      check.run();
    } catch (TransferException e) {
      if (e.carrierFailed()) {
        chooseTcp(peer, "Aeron failed: " + e.getMessage());
      } else {
        LOG.info("the check of Aeron has no result: {}", e.getMessage());
      }
    } catch (RuntimeException e) {
      chooseTcp(peer, "Aeron failed: " + e);
    } finally {
      checks.remove(peer);
    }
  }

  private void chooseAeron(InetSocketAddress peer, boolean measured, String reason) {
    if (choices.chooseAeron(peer, measured) && !closed) {
      listener.chosen(peer, BulkCarrier.AERON, reason);
    }
  }

  private void chooseTcp(InetSocketAddress peer, String reason) {
    if (choices.chooseTcp(peer, System.nanoTime()) && !closed) {
      listener.chosen(peer, BulkCarrier.TCP, reason);
    }
  }

  /** Ends all transfers and checks, and returns when none of them touches memory any more. */
  @Override
  public void close() {
    closed = true;
    tcp.close();
    aeron.close();
  }
}
