package dev.muster.state.peer;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.protocol.job.BulkCarrier;
import dev.muster.state.bulk.AeronSettings;
import dev.muster.state.bulk.BulkConnection;
import dev.muster.state.bulk.BulkHandler;
import dev.muster.state.bulk.BulkLimits;
import dev.muster.state.bulk.BulkTransport;
import dev.muster.state.bulk.Destination;
import dev.muster.state.bulk.Offer;
import dev.muster.state.bulk.Source;
import dev.muster.state.bulk.TransferException;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The peer listens on loopback, and this end claims to have another address. */
@Timeout(120)
class RoutesTest {
  private static final int BYTES = 100_000;
  private static final InetAddress ANOTHER_HOST = InetAddress.ofLiteral("127.0.0.2");
  private static final Path FULL = Path.of("/proc");
  private static final byte[] UNREADABLE = {1};

  private static final class Unreadable implements Source {
    @Override
    public long sizeBytes() {
      return BYTES;
    }

    @Override
    public MemorySegment block(long offset, int bytes) throws IOException {
      throw new IOException("the snapshot was overwritten");
    }
  }

  private final MemorySegment memory = Arena.ofAuto().allocate(BYTES);
  private final List<AutoCloseable> closing = new ArrayList<>();
  private final BlockingQueue<String> choices = new LinkedBlockingQueue<>();
  private final AtomicInteger measurements = new AtomicInteger();
  @TempDir private Path folder;
  private Routes routes;
  private InetSocketAddress peer;

  private void open(BulkCarrier setting, InetAddress own, Path memoryOfPeer) throws IOException {
    BulkHandler.Giving handler =
        request ->
            Arrays.equals(request, UNREADABLE)
                ? new Offer(request, new Unreadable())
                : Offer.of(request, Arena.ofAuto().allocate(BYTES));
    peer = transport(memoryOfPeer).serve(BulkTransport.LOOPBACK, handler).address();
    routes = new Routes(transport(folder), own, Duration.ofMinutes(1), this::measured);
    routes.use(setting, (_, carrier, reason) -> choices.add(carrier.word() + ": " + reason));
    closing.add(routes);
  }

  /**
   * Aeron is measured first in each pair of measurements, and is reported to take twice as long as
   * TCP.
   */
  private long measured(BulkConnection connection) throws TransferException {
    assertThat(HealthCheckPayload.fetchNs(connection)).isPositive();
    return HealthCheckPayload.BYTES * (measurements.incrementAndGet() % 2 == 1 ? 2L : 1L);
  }

  private BulkTransport transport(Path driver) {
    var transport =
        BulkTransport.tcpAndAeron(
            PeerStoreContract.KEY, BulkLimits.DEFAULT, AeronSettings.in(driver), null);
    closing.add(transport);
    return transport;
  }

  @AfterEach
  void close() throws Exception {
    for (var each : closing.reversed()) {
      each.close();
    }
  }

  private long fetch(Destination.Consumer blocks) throws TransferException {
    return routes
        .run(
            peer, connection -> connection.fetch(new byte[0], (_, _) -> Destination.blocks(blocks)))
        .sizeBytes();
  }

  private long fetch() throws TransferException {
    return fetch((_, _) -> {});
  }

  @Test
  void givenAuto_whenATransferFails_thenOnlyAFailureOfAeronMovesItAndThePairToTcp()
      throws Exception {
    open(BulkCarrier.AUTO, ANOTHER_HOST, folder);
    assertThat(fetch()).isEqualTo(BYTES);
    assertThat(choices.take()).startsWith("aeron: UDP gets through");

    var attempts = new AtomicInteger();
    Destination.Consumer full =
        (_, _) -> {
          throw new IOException("full at attempt " + attempts.incrementAndGet());
        };
    assertThatThrownBy(() -> fetch(full)).hasMessageContaining("full at attempt 1");
    assertThatThrownBy(() -> routes.run(peer, connection -> connection.fetch(UNREADABLE, memory)))
        .hasMessageContaining("cannot read");
    assertThat(choices).isEmpty();

    var noDriver = transport(FULL);
    long bytes =
        routes.run(
            peer,
            connection -> {
              if (attempts.incrementAndGet() == 2) {
                noDriver.connectAeron(peer, Duration.ofMinutes(1));
              }
              return connection.fetch(new byte[0], memory).sizeBytes();
            });
    assertThat(bytes).isEqualTo(BYTES);
    assertThat(attempts).hasValue(3);
    assertThat(fetch()).isEqualTo(BYTES);
    assertThat(choices).singleElement().asString().startsWith("tcp: Aeron failed");
  }

  @Test
  void givenALargeCopy_whenTcpIsMeasuredTwiceAsFast_thenThePairMovesToTcp() throws Exception {
    open(BulkCarrier.AUTO, ANOTHER_HOST, folder);
    fetch();
    assertThat(choices.take()).startsWith("aeron");
    String choice = null;
    while (choice == null) { // a copy starts no check while the probe's thread is still ending
      routes.copied(peer, HealthCheckPayload.BYTES);
      choice = choices.poll(100, TimeUnit.MILLISECONDS);
    }
    assertThat(choice)
        .isEqualTo("tcp: TCP is clearly faster: Aeron moves 500 MB/s and TCP 1000 MB/s");
  }

  @Test
  void givenAPeerWithoutRoomForADriver_whenAuto_thenTcpCarriesAndTheCauseIsStated()
      throws Exception {
    open(BulkCarrier.AUTO, ANOTHER_HOST, FULL);
    assertThat(fetch()).isEqualTo(BYTES);
    assertThat(choices.take()).startsWith("tcp: ").contains("no room", "--shm-size");
  }

  @Test
  void givenAPeerWithoutRoomForADriver_whenOnlyAeronIsAllowed_thenTheTransferFails()
      throws Exception {
    open(BulkCarrier.AERON, ANOTHER_HOST, FULL);
    assertThatThrownBy(this::fetch).hasMessageContaining("Aeron does not start");
  }

  @Test
  void givenTcp_whenFetchedTwice_thenNoDriverIsNeededAndTheChoiceIsReportedOnce() throws Exception {
    open(BulkCarrier.TCP, ANOTHER_HOST, FULL);
    assertThat(fetch() + fetch()).isEqualTo(2 * BYTES);
    assertThat(choices).containsExactly("tcp: muster.transport = tcp");
  }

  @Test
  void givenAPeerOnThisHost_whenFetched_thenNoDriverIsNeeded() throws Exception {
    open(BulkCarrier.AERON, BulkTransport.LOOPBACK.getAddress(), FULL);
    assertThat(fetch()).isEqualTo(BYTES);
    assertThat(choices).isEmpty();
  }
}
