package dev.muster.storage.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.collectives.DType;
import dev.muster.state.restore.CheckpointSource;
import dev.muster.state.restore.Restore;
import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.CheckpointWriter;
import dev.muster.state.storage.Storages;
import dev.muster.state.transfer.TransferPool;
import dev.muster.storage.s3.Gateway.Reply;
import dev.muster.storage.s3.Gateway.Request;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.net.URI;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A store limits each connection, not their sum, so a shard has to use many. */
@Tag("slow")
class ParallelTransfersTest {
  @RegisterExtension static final Store STORE = Store.anonymous();
  private static final int MIB = 1 << 20;
  private static final int BYTES = 16 * MIB + 3;

  private final byte[] saved = new byte[BYTES];

  @BeforeAll
  static void start() {
    TransferPool.startStreams();
  }

  private static List<NamedTensor> state(byte[] bytes) {
    var memory = MemorySegment.ofArray(bytes);
    return List.of(NamedTensor.replicated("w", DType.UINT8, new long[] {BYTES}, memory));
  }

  private void write(CheckpointStorage storage) throws IOException {
    new Random(1).nextBytes(saved);
    var writer = new CheckpointWriter(storage, "run-1");
    writer.writePart(1, 1, 1, writer.writeShard(1, 1, 0, state(saved)));
    writer.commitParts("job", 1, 1, 1);
  }

  private void assertRestores(CheckpointStorage storage) throws IOException {
    var read = new byte[BYTES];
    try (var source = CheckpointSource.open(storage, 1)) {
      Restore.load(source, state(read));
    }
    assertThat(MemorySegment.ofArray(read).mismatch(MemorySegment.ofArray(saved))).isNegative();
  }

  private static boolean isOfShard(Request request, String method) {
    return request.method().equals(method) && request.uri().getPath().endsWith(".safetensors");
  }

  private static Reply onceAllAreThere(CountDownLatch all, Request request) throws Exception {
    all.countDown();
    return all.await(20, TimeUnit.SECONDS)
        ? request.sendTo(STORE)
        : Reply.error(400, "OneRequestAtATime");
  }

  @Test
  void givenOneShard_whenWritten_thenAllItsPartsAreUnderWayAtOnce() throws IOException {
    var parts = new CountDownLatch(4);
    try (var gateway =
        new Gateway(r -> isOfShard(r, "PUT") ? onceAllAreThere(parts, r) : r.sendTo(STORE))) {
      var storage = Storages.open(gateway.uri("s3"));
      write(storage);
      assertRestores(storage);
    }
  }

  @Test
  void givenOneShard_whenRestored_thenItsRangesAreUnderWayAtOnceAndEachByteComesOnce()
      throws IOException {
    var ranges = new CountDownLatch(4);
    var bytes = new AtomicLong();
    Gateway.Rules counting =
        request -> {
          if (!isOfShard(request, "GET")) {
            return request.sendTo(STORE);
          }
          var reply = onceAllAreThere(ranges, request);
          bytes.addAndGet(reply.body().length);
          return reply;
        };
    var uri = STORE.uri();
    write(Storages.open(uri));
    try (var gateway = new Gateway(counting)) {
      assertRestores(Storages.open(uri.replaceAll("endpoint=.*", "endpoint=" + gateway.url())));
    }
    assertThat(bytes.get()).isBetween((long) BYTES, BYTES + 1000L);
  }

  @Test
  void givenErrorsBeyondTheRetriesOfTheSdk_thenThePartAndTheRangeAreRepeated() throws IOException {
    var puts = new AtomicInteger();
    var gets = new AtomicInteger();
    Gateway.Rules failing =
        request -> {
          boolean part = isOfShard(request, "PUT") && request.is("PUT", "partNumber=2");
          boolean range =
              isOfShard(request, "GET")
                  && request.headers().getFirst("Range").matches("bytes=[1-9]\\d{6,}-\\d+")
                  && request.headers().getFirst("Range").compareTo("bytes=2") > 0;
          return part && puts.incrementAndGet() <= 5 || range && gets.incrementAndGet() <= 9
              ? Reply.error(500, "InternalError")
              : request.sendTo(STORE);
        };
    try (var gateway = new Gateway(failing)) {
      var storage = Storages.open(gateway.uri("s3"));
      write(storage);
      assertRestores(storage);
    }
    assertThat(puts).hasValue(6);
    assertThat(gets).hasValueGreaterThan(9);
  }

  @Test
  void givenOnePartThatIsRefused_thenNoShardAndNoUploadIsLeft() throws IOException {
    try (var gateway =
        new Gateway(r ->
            r.is("PUT", "partNumber=3") ? Reply.error(403, "AccessDenied") : r.sendTo(STORE))) {
      var uri = gateway.uri("s3");
      var storage = Storages.open(uri);
      assertThatThrownBy(() -> write(storage)).hasMessageContaining("access denied");
      assertThat(storage.files(1)).isEmpty();
      assertThat(STORE.uploads(S3Place.parse(URI.create(uri)))).isEmpty();
    }
  }

  @Test
  void givenAnySize_thenThePartsAreWithinTheLimitsOfS3() {
    for (long bytes = 1; bytes <= 5L << 40; bytes += bytes / 3 + 1) {
      long part = S3Upload.partBytes(bytes, 64);
      assertThat(part).isBetween(5L * MIB, 5L << 30);
      assertThat(Math.ceilDiv(bytes, part)).isLessThanOrEqualTo(10_000);
    }
  }
}
