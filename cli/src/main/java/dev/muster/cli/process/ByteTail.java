package dev.muster.cli.process;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;

/** What is appended to a file, in pieces. Single-threaded. */
public final class ByteTail {
  private final Path file;
  private FileChannel held; // null: the file is only read by its path
  private long offset;
  private long end = Long.MAX_VALUE;

  /** From the start of a file, which need not be there yet. */
  public ByteTail(Path file) {
    this.file = file;
  }

  /**
   * Fills {@code piece} from its start with what was written since the last piece.
   *
   * @return how many bytes there are; 0: nothing new, or no such file yet
   */
  public int read(byte[] piece) throws IOException {
    long left = Math.min(size(), end) - offset;
    if (left <= 0) {
      return 0;
    }
    var into = ByteBuffer.wrap(piece, 0, (int) Math.min(piece.length, left));
    int read;
    try (var channel = FileChannel.open(file)) {
      read = channel.read(into, offset);
    } catch (NoSuchFileException deleted) {
      read = held == null ? 0 : held.read(into, offset);
    }
    offset += Math.max(0, read);
    return Math.max(0, read);
  }

  /** Keeps the file open, so that what is appended can be read even after it was deleted. */
  void hold() throws IOException {
    try {
      held = held == null ? FileChannel.open(file) : held;
    } catch (NoSuchFileException notYet) {
      // the next call may find it
    }
  }

  void release() throws IOException {
    if (held != null) {
      held.close();
      held = null;
    }
  }

  /** What is there is not wanted. */
  void skip() throws IOException {
    offset = size();
  }

  /** What is appended from now on is not wanted. */
  void last() throws IOException {
    end = size();
  }

  private long size() throws IOException {
    try {
      return Files.size(file);
    } catch (NoSuchFileException absent) {
      return held == null ? 0 : held.size();
    }
  }
}
