package dev.muster.storage.s3;

import dev.muster.state.storage.DamagedCheckpointException;
import dev.muster.state.storage.MovedBytes;
import dev.muster.state.storage.StoredFile;
import dev.muster.state.transfer.TransientException;
import java.io.EOFException;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import software.amazon.awssdk.core.ResponseInputStream;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.services.s3.S3Client;

/**
 * One version of an object, read by ranges: once it is replaced, reading fails. Any thread.
 *
 * @param version which one
 */
record S3Object(S3Client client, Requests requests, String key, long size, String version)
    implements StoredFile {
  private static final int CHUNK_BYTES = 64 << 10;

  /** One more request takes as long as so many bytes. */
  static final long SEEK_BYTES = 4 << 20;

  @Override
  public String name() {
    return requests.place().url(key);
  }

  @Override
  public long sizeBytes() {
    return size;
  }

  @Override
  public long seekBytes() {
    return SEEK_BYTES;
  }

  @Override
  public void read(long offset, MemorySegment target) throws IOException {
    try (var range = range(offset, target.byteSize())) {
      range.read(target);
    }
  }

  @Override
  public Range range(long offset, long bytes) throws IOException {
    if (offset + bytes > size) {
      throw new DamagedCheckpointException(
          "file is truncated: file=%s expectedBytes>=%d actualBytes=%d"
              .formatted(name(), offset + bytes, size));
    }
    return new Download(offset, offset + bytes);
  }

  /** The SDK tries a request again, but not the rest of an answer that breaks off. */
  private final class Download implements Range {
    private final long end;
    private final byte[] chunk;
    private long at;
    private long requestedAt;
    private ResponseInputStream<?> in; // null between two requests

    Download(long from, long end) {
      this.at = from;
      this.end = end;
      this.chunk = new byte[(int) Math.min(CHUNK_BYTES, end - from)];
    }

    @Override
    public void read(MemorySegment target) throws IOException {
      for (long done = 0; done < target.byteSize(); ) {
        int n = receive((int) Math.min(chunk.length, target.byteSize() - done));
        MemorySegment.copy(chunk, 0, target, ValueLayout.JAVA_BYTE, done, n);
        MovedBytes.add(n);
        done += n;
        at += n;
      }
    }

    /** Returns 0 if the answer broke off after some bytes. */
    private int receive(int most) throws IOException {
      if (in == null) {
        in = request(at, end - at);
        requestedAt = at;
      }
      try {
        int n = in.read(chunk, 0, most);
        if (n < 0) {
          throw new EOFException("the store sent nothing more");
        }
        return n;
      } catch (IOException | SdkException e) {
        close();
        if (at == requestedAt) {
          throw new TransientException(
              "cannot read checkpoint file: file=" + name() + " reason=" + e, e);
        }
        return 0;
      }
    }

    /** Closing an unfinished answer would first read the rest of it. */
    @Override
    public void close() throws IOException {
      if (in != null && at < end) {
        in.abort();
      } else if (in != null) {
        in.close();
      }
      in = null;
    }
  }

  private ResponseInputStream<?> request(long offset, long bytes) throws IOException {
    var range = "bytes=" + offset + '-' + (offset + bytes - 1);
    var in =
        requests.run(
            "read checkpoint file",
            key,
            () ->
                client.getObject(r ->
                    r.bucket(requests.place().bucket()).key(key).range(range).ifMatch(version)));
    var found = in.response().eTag();
    if (version != null && found != null && !found.equals(version)) { // rclone ignores If-Match
      in.abort();
      throw new IOException(
          "cannot read checkpoint file: file=" + name() + " reason=it was replaced while open");
    }
    return in;
  }

  /** Nothing is open between two reads. */
  @Override
  public void close() {}
}
