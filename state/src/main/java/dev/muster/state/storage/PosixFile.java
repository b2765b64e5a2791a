package dev.muster.state.storage;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/** An open file of the host, read at any place. Any thread. */
record PosixFile(Path path, FileChannel channel, DirectChannel direct) implements StoredFile {
  PosixFile(Path path, FileChannel channel, Mount mount) {
    this(path, channel, new DirectChannel(path, StandardOpenOption.READ, mount));
  }

  @Override
  public String name() {
    return path.toString();
  }

  @Override
  public long sizeBytes() throws IOException {
    return channel.size();
  }

  @Override
  public void read(long offset, MemorySegment target) throws IOException {
    if (isDirect(target.byteSize())) {
      try (var range = range(offset, target.byteSize())) {
        range.read(target);
      }
    } else {
      readCached(offset, target);
    }
  }

  /** Reads through the page cache. */
  void readCached(long offset, MemorySegment target) throws IOException {
    long piece = SafetensorsWriter.PIECE_BYTES;
    for (long at = 0; at < target.byteSize(); at += piece) {
      var bytes = target.asSlice(at, Math.min(piece, target.byteSize() - at)).asByteBuffer();
      fill(offset + at, bytes);
    }
  }

  /** Small ranges are mostly headers and scalars, which several ranks of a host read. */
  private boolean isDirect(long bytes) {
    return bytes >= DirectChannel.BUFFER_BYTES && direct.isUsable();
  }

  @Override
  public Range range(long offset, long bytes) throws IOException {
    return isDirect(bytes)
        ? new DirectRange(this, direct, offset, bytes)
        : StoredFile.super.range(offset, bytes);
  }

  private void fill(long offset, ByteBuffer bytes) throws IOException {
    while (bytes.hasRemaining()) {
      int n = channel.read(bytes, offset);
      if (n < 0) {
        throw new DamagedCheckpointException(
            "file is truncated: file="
                + path
                + " expectedBytes>="
                + (offset + bytes.remaining())
                + " actualBytes="
                + channel.size());
      }
      offset += n;
      MovedBytes.add(n);
    }
  }

  @Override
  public void close() throws IOException {
    try (channel) {
      direct.close();
    }
  }
}
