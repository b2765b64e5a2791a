package dev.muster.worker.gang.line;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;

/** Keeps few bytes, and puts many into a file. */
final class SpillingOutput extends OutputStream {
  private static final long FILE_BYTES_MAX = 4L << 30;

  private final Path file;
  private final int keptMax;
  private ByteArrayOutputStream kept = new ByteArrayOutputStream();
  private OutputStream out; // null until there are too many
  private long bytes;

  SpillingOutput(Path file, int keptMax) {
    this.file = file;
    this.keptMax = keptMax;
  }

  @Override
  public void write(int b) throws IOException {
    write(new byte[] {(byte) b}, 0, 1);
  }

  @Override
  public void write(byte[] from, int offset, int length) throws IOException {
    bytes += length;
    if (bytes > FILE_BYTES_MAX) {
      throw new IOException("larger than a value may be: maxBytes=" + FILE_BYTES_MAX);
    }
    if (out == null && bytes > keptMax) {
      out = Files.newOutputStream(file);
      kept.writeTo(out);
      kept = new ByteArrayOutputStream(0);
    }
    (out == null ? kept : out).write(from, offset, length);
  }

  /** Empty when all is in the file. */
  byte[] kept() {
    return kept.toByteArray();
  }

  /** Idempotent. */
  @Override
  public void close() throws IOException {
    if (out != null) {
      out.close();
    }
  }
}
