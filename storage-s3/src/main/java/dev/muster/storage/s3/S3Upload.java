package dev.muster.storage.s3;

import dev.muster.state.storage.PendingFile;
import dev.muster.state.transfer.TransferPool;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.ClosedByInterruptException;
import java.util.List;
import java.util.Map;
import java.util.SortedMap;
import java.util.UUID;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.CompletedPart;
import software.amazon.awssdk.services.s3.model.S3Exception;

/**
 * A file as a multipart upload, whatever its size: it is nothing that anybody sees before it is
 * complete, and whoever wants the name aborts it. A file of known size is sent in many parts at
 * once, straight from its memory; one that is written front to back buffers one part.
 */
final class S3Upload implements PendingFile {
  /** Of a file that is written front to back. */
  static final int PART_BYTES = 48 << 20;

  /** Limits of S3 and GCS. */
  private static final long PART_BYTES_MIN = 5 << 20;

  private static final long PART_BYTES_MAX = 5L << 30;
  private static final int PARTS_MAX = 10_000;

  /** Larger parts leave connections idle at the end, and lose more when one breaks. */
  private static final long PART_BYTES_USUAL = 32 << 20;

  private static final int FIRST_BYTES = 64 << 10;

  /** In the metadata of the object: which upload has made it. */
  private static final String UPLOAD = "muster-upload";

  private final S3Client client;
  private final Requests requests;
  private final String key;
  private final String id;
  private final TransferPool connections;
  private final SortedMap<Integer, CompletedPart> parts = new ConcurrentSkipListMap<>();
  private final String token = UUID.randomUUID().toString();
  private Arena arena = Arena.ofShared(); // not in the heap, which is small where many ranks save
  private MemorySegment part = arena.allocate(FIRST_BYTES);
  private int filled;
  private long rangeBytes;
  private final AtomicLong writtenBytes = new AtomicLong();
  private boolean open = true;
  private boolean finished;

  S3Upload(S3Client client, Requests requests, TransferPool connections, String key)
      throws IOException {
    this.connections = connections;
    this.client = client;
    this.requests = requests;
    this.key = key;
    this.id =
        requests.run(
            "begin checkpoint file",
            key,
            () ->
                client
                    .createMultipartUpload(
                        r -> r.bucket(bucket()).key(key).metadata(Map.of(UPLOAD, token)))
                    .uploadId());
  }

  private String bucket() {
    return requests.place().bucket();
  }

  /** Returns the size of all parts but the last, since some stores (R2) want one size. */
  static long partBytes(long sizeBytes, int connections) {
    long spread =
        Math.clamp(Math.ceilDiv(sizeBytes, connections), PART_BYTES_MIN, PART_BYTES_USUAL);
    return Math.max(spread, Math.ceilDiv(sizeBytes, PARTS_MAX));
  }

  @Override
  public Ranges divide(long sizeBytes) throws IOException {
    rangeBytes = partBytes(sizeBytes, connections.parallelism());
    if (rangeBytes > PART_BYTES_MAX) {
      throw new IOException(
          "a shard is larger than an object can be: key=%s bytes=%d; use more ranks"
              .formatted(key, sizeBytes));
    }
    return new Ranges(rangeBytes, connections);
  }

  @Override
  public void writeRange(long offset, List<MemorySegment> slices) throws IOException {
    send("write", (int) (offset / rangeBytes) + 1, slices);
  }

  @Override
  public int write(ByteBuffer bytes) throws IOException {
    int written = bytes.remaining();
    while (bytes.hasRemaining()) {
      if (Thread.currentThread().isInterrupted()) {
        throw new ClosedByInterruptException();
      }
      fill(bytes);
    }
    return written;
  }

  private void fill(ByteBuffer bytes) throws IOException {
    int n = Math.min(bytes.remaining(), PART_BYTES - filled);
    if (filled + n > part.byteSize()) {
      grow(Math.min(PART_BYTES, Math.max(filled + n, 2 * part.byteSize())));
    }
    part.asByteBuffer().position(filled).put(bytes.slice(bytes.position(), n));
    bytes.position(bytes.position() + n);
    filled += n;
    if (filled == PART_BYTES) {
      send("write");
    }
  }

  private void grow(long sizeBytes) {
    var larger = Arena.ofShared();
    var room = larger.allocate(sizeBytes);
    MemorySegment.copy(part, 0, room, 0, filled);
    arena.close();
    arena = larger;
    part = room;
  }

  private void send(String what) throws IOException {
    send(what, parts.size() + 1, List.of(part.asSlice(0, filled)));
    filled = 0;
  }

  private void send(String what, int number, List<MemorySegment> slices) throws IOException {
    long bytes = slices.stream().mapToLong(MemorySegment::byteSize).sum();
    var body =
        RequestBody.fromContentProvider(
            () -> new SlicesInput(slices), bytes, "application/octet-stream");
    var sent =
        unlessAborted(
            what,
            () ->
                SigningTurns.inTurn(() ->
                    client.uploadPart(
                        r -> r.bucket(bucket()).key(key).uploadId(id).partNumber(number), body)));
    // Amazon has checked the part's checksum, and refuses a completion that lists it, because the
    // upload declared no algorithm.
    parts.put(number, CompletedPart.builder().partNumber(number).eTag(sent.eTag()).build());
    writtenBytes.addAndGet(bytes);
  }

  @Override
  public void finish() throws IOException {
    if (filled > 0 || parts.isEmpty()) {
      send("finish");
    }
    unlessAborted("finish", this::complete);
    finished = true;
  }

  /** The answer may get lost, and the store has no such upload any more when it is asked again. */
  private boolean complete() {
    try {
      client.completeMultipartUpload(r ->
          r.bucket(bucket()).key(key).uploadId(id).multipartUpload(m -> m.parts(parts.values())));
    } catch (S3Exception e) {
      if (!Requests.absentUpload(e) || !isThere()) {
        throw e;
      }
    }
    return true;
  }

  /** Whether the object is of this upload; by its size, where a store keeps no metadata. */
  private boolean isThere() {
    try {
      var found = client.headObject(r -> r.bucket(bucket()).key(key));
      var by = found.metadata().get(UPLOAD);
      return by == null ? found.contentLength() == writtenBytes.get() : by.equals(token);
    } catch (S3Exception none) {
      return false;
    }
  }

  private <T> T unlessAborted(String what, Supplier<T> request) throws IOException {
    return requests.run(
        what + " checkpoint file",
        key,
        () -> {
          try {
            return request.get();
          } catch (S3Exception e) {
            throw Requests.absentUpload(e) ? aborted(e) : e;
          }
        });
  }

  private S3Exception aborted(S3Exception e) {
    return (S3Exception)
        S3Exception.builder()
            .message(
                ("the upload has ended: writtenBytes=%d; a later attempt took the file, or"
                        + " its step was abandoned or committed (%s)")
                    .formatted(writtenBytes.get(), e.getMessage()))
            .statusCode(409)
            .cause(e)
            .build();
  }

  @Override
  public boolean isOpen() {
    return open;
  }

  @Override
  public void close() throws IOException {
    if (open && !finished) {
      S3Storage.abort(client, requests, key, id);
    }
    if (open) {
      arena.close();
    }
    open = false;
  }
}
