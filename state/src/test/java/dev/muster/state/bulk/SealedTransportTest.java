package dev.muster.state.bulk;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.collectives.line.Certificates;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Arrays;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The same promises with TLS on the connection and sealed blocks over Aeron. */
@Tag("slow")
class SealedTransportTest extends BulkTransportContract {
  @TempDir static Path folder;
  @TempDir static Path folderOfProcesses;
  private static Path keys;
  private static SSLContext tls;
  private static AeronMedia media;

  @BeforeAll
  static void start() throws IOException {
    keys = Certificates.make(folder.resolve("keys"));
    tls = Certificates.circle(keys);
    media = AeronMedia.start(AeronSettings.in(folder.resolve("media")).withMtuBytes(1408));
  }

  @AfterAll
  static void stop() {
    media.close();
  }

  @Override
  Carrier.Factory carriers() {
    return link -> new BlockCipher(new AeronCarrier(link, media), link.peer());
  }

  @Override
  Carrier.Factory damaging(long damagedAt) {
    return link ->
        new BlockCipher(new Damaging(new AeronCarrier(link, media), damagedAt), link.peer());
  }

  @Override
  String saysOfDamage() {
    return "transfer is damaged or forged.*";
  }

  @Override
  SSLContext tls() {
    return tls;
  }

  @Override
  String processCarrier() {
    return BulkProcess.TLS + keys + BulkProcess.MEDIA + folderOfProcesses;
  }

  @Test
  void givenBlocksOnTheirWay_whenSomebodyReadsAlong_thenNothingOfThemIsSeen() throws Exception {
    var seen = new ByteArrayOutputStream();
    var shelf = new Shelf();
    var secret = "nobody else reads this".getBytes(UTF_8);
    try (var transport =
            new ConnectedTransport(KEY, LIMITS, tls, link -> overheard(link, seen), () -> {});
        var arena = Arena.ofConfined();
        var server = transport.serve(BulkTransport.LOOPBACK, shelf);
        var connection = transport.connect(server.address())) {
      var memory = arena.allocate(BLOCK);
      MemorySegment.copy(secret, 0, memory, ValueLayout.JAVA_BYTE, 100, secret.length);
      connection.push(Offer.of(Shelf.name("a"), memory));
      connection.push(Offer.of(Shelf.name("b"), memory));
      assertThat(shelf.pushed.get("b").mismatch(memory)).isEqualTo(-1);
    }
    int sealed = BLOCK + 16 * (BLOCK / BlockCipher.RECORD_BYTES);
    var first = Arrays.copyOf(seen.toByteArray(), BLOCK);
    var second = Arrays.copyOfRange(seen.toByteArray(), sealed, sealed + BLOCK);
    assertThat(seen.size()).isEqualTo(2 * sealed);
    assertThat(new String(first, ISO_8859_1)).doesNotContain("nobody");
    assertThat(second).isNotEqualTo(first);
  }

  private static Carrier overheard(Link link, ByteArrayOutputStream seen) {
    var carrier = new AeronCarrier(link, media);
    return new BlockCipher(
        new Carrier() {
          @Override
          public byte[] ticket() throws TransferException {
            return carrier.ticket();
          }

          @Override
          public void open(byte[] ticket) throws TransferException {
            carrier.open(ticket);
          }

          @Override
          public void send(Frame frame, ByteBuffer block, Link.Watch watch)
              throws TransferException {
            seen.write(block.array(), 0, block.remaining());
            carrier.send(frame, block, watch);
          }

          @Override
          public Frame receive(Place place) throws IOException {
            return carrier.receive(place);
          }

          @Override
          public void close() {
            carrier.close();
          }
        },
        link.peer());
  }
}
