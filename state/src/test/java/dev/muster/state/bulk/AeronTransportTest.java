package dev.muster.state.bulk;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowableOfType;

import dev.muster.state.bulk.TransferException.Kind;
import dev.muster.state.datagram.Unruly;
import io.aeron.driver.MediaDriver;
import io.aeron.driver.ext.DebugReceiveChannelEndpoint;
import io.aeron.driver.ext.LossGenerator;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class AeronTransportTest extends BulkTransportContract {
  @TempDir static Path folder;
  @TempDir static Path folderOfProcesses;
  private static AeronMedia media;

  @BeforeAll
  static void startMedia() throws IOException {
    media = AeronMedia.start(AeronSettings.in(folder).withMtuBytes(1408)); // as between hosts
  }

  @AfterAll
  static void stopMedia() {
    media.close();
    assertThat(folder).isEmptyDirectory();
  }

  @Override
  Carrier.Factory carriers() {
    return link -> new AeronCarrier(link, media);
  }

  @Override
  String processCarrier() {
    return folderOfProcesses.toString();
  }

  @Test
  void givenGibibytesMapped_whenFetched_thenAllOfThemArrive(@TempDir Path folder) throws Exception {
    assertGibibytesArrive(folder);
  }

  @Test
  void givenTheOpenTransport_whenUsedAndClosed_thenNothingIsLeft(@TempDir Path own)
      throws Exception {
    var shelf = new Shelf();
    try (var transport = BulkTransport.aeron(KEY, BulkLimits.DEFAULT, AeronSettings.in(own));
        var arena = Arena.ofConfined();
        var server = transport.serve(BulkTransport.LOOPBACK, shelf);
        var connection = transport.connect(server.address())) {
      connection.push(Offer.of(Shelf.name("s"), new Pattern(1).memory(arena, 3 << 20)));
      assertThat(new Pattern(1).mismatch(shelf.pushed.get("s"), 0)).isEqualTo(-1);
    }
    assertThat(own).isEmptyDirectory();
  }

  @Test
  void givenNoRoomInMemory_whenStarted_thenItSaysHowMuchIsMissingOrTakesTheFallback(
      @TempDir Path disk) throws Exception {
    var none = Path.of("/proc"); // a file system without a byte to spare
    assertThatThrownBy(() -> AeronMedia.start(AeronSettings.in(none)))
        .isInstanceOf(IOException.class)
        .hasMessageContaining("directory=/proc neededBytes=")
        .hasMessageContaining("usableBytes=0");
    try (var started = AeronMedia.start(AeronSettings.in(none).orIn(disk))) {
      assertThat(started.client().isClosed()).isFalse();
    }
    assertThat(disk).isEmptyDirectory();
  }

  @Test
  void givenAProcessInATransfer_whenItIsKilled_thenItLeavesNoFile(@TempDir Path own)
      throws Exception {
    try (var process = BulkProcess.start(own.toString(), "serve");
        var transport = new ConnectedTransport(KEY, LIMITS, carriers());
        var connection = transport.connect(process.address())) {
      assertThatThrownBy(() ->
              connection.fetch(
                  Shelf.name("s"), (_, _) -> Destination.blocks((_, _) -> process.kill())))
          .isInstanceOf(TransferException.class);
    }
    assertThat(own).isEmptyDirectory();
  }

  @Test
  void givenAProcessKilledWhileItsDriverStarted_whenTheNextStarts_thenItsFolderIsDeleted(
      @TempDir Path own) throws Exception {
    Files.createFile(Files.createDirectory(own.resolve("muster-aeron-1")).resolve("lock"));
    AeronMedia.start(AeronSettings.in(own)).close();
    assertThat(own).isEmptyDirectory();
  }

  @Test
  void givenANetworkThatLosesDoublesAndSwaps_whenTransferred_thenAllArrives(@TempDir Path own)
      throws Exception {
    long seed = 7;
    var network = new Unruly(seed);
    transfer(own, seed, true, network::between);
    assertThat(network.lost.get()).as("lost, seed=%d", seed).isPositive();
    assertThat(network.swapped.get()).as("swapped, seed=%d", seed).isPositive();
    assertThat(network.doubled.get()).as("doubled, seed=%d", seed).isPositive();
    assertThat(network.joined.get()).as("joined, seed=%d", seed).isPositive();
  }

  @Test
  void givenAnInterruptedThread_whenItAddsAStream_thenTheClientStaysOpen(@TempDir Path own)
      throws Exception {
    try (var started = AeronMedia.start(AeronSettings.in(own))) {
      boolean stillInterrupted;
      Thread.currentThread().interrupt();
      try {
        started.add(client -> client.addSubscription("aeron:udp?endpoint=127.0.0.1:0", 1));
      } finally {
        stillInterrupted = Thread.interrupted();
      }
      assertThat(stillInterrupted).isTrue();
      started.add(client -> client.addSubscription("aeron:udp?endpoint=127.0.0.1:0", 2));
      assertThat(started.client().isClosed()).isFalse();
    }
  }

  /** As with a kernel that does not join, or an end that is not ours. */
  @Test
  void givenAReceiverThatJoinsNothing_whenOnePacketOfAHundredIsLost_thenAllArrives(
      @TempDir Path own) throws Exception {
    long seed = 8;
    var lost = new AtomicLong();
    transfer(own, seed, true, context -> losing(context, seed, lost));
    assertThat(lost.get()).as("packets lost, seed=%d", seed).isPositive();
  }

  @Test
  void givenAKernelThatNeitherCutsNorJoins_whenTransferred_thenAllArrives(@TempDir Path own)
      throws Exception {
    transfer(own, 9, false, context -> context);
  }

  private static void transfer(
      Path own, long seed, boolean joined, UnaryOperator<MediaDriver.Context> change)
      throws Exception {
    var shelf = new Shelf();
    var small = AeronSettings.in(own).withMtuBytes(1408);
    try (var changed = AeronMedia.start(small, joined, change);
        var arena = Arena.ofConfined();
        var transport =
            new ConnectedTransport(KEY, LIMITS, link -> new AeronCarrier(link, changed));
        var server = transport.serve(BulkTransport.LOOPBACK, shelf);
        var connection = transport.connect(server.address())) {
      connection.push(Offer.of(Shelf.name("s"), new Pattern(seed).memory(arena, 8 << 20)));
      assertThat(new Pattern(seed).mismatch(shelf.pushed.get("s"), 0)).isEqualTo(-1);
    }
  }

  /** One data packet of a hundred does not arrive. */
  private static MediaDriver.Context losing(
      MediaDriver.Context context, long seed, AtomicLong lost) {
    var random = new SplittableRandom(seed);
    LossGenerator data =
        (address, buffer, length) -> random.nextInt(100) == 0 && lost.incrementAndGet() > 0;
    LossGenerator none = (address, buffer, length) -> false;
    return context.receiveChannelEndpointSupplier((channel, dispatcher, status, driver) ->
        new DebugReceiveChannelEndpoint(channel, dispatcher, status, driver, data, none));
  }

  @Test
  void givenOneEndOverTcp_whenItFetches_thenItSaysThatTheCarriersDiffer() throws Exception {
    var shelf = new Shelf();
    shelf.sources.put("s", new Pattern(1).source(BLOCK));
    try (var tcp = BulkTransport.tcp(KEY, LIMITS);
        var arena = Arena.ofConfined();
        var server =
            new ConnectedTransport(KEY, LIMITS, carriers()).serve(BulkTransport.LOOPBACK, shelf);
        var connection = tcp.connect(server.address())) {
      var failure =
          catchThrowableOfType(
              TransferException.class,
              () -> connection.fetch(Shelf.name("s"), arena.allocate(BLOCK)));
      assertThat(failure.kind()).isEqualTo(Kind.FAILED);
      assertThat(failure).hasMessageContaining("another carrier");
    }
  }
}
