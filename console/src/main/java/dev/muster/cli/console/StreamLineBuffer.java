package dev.muster.cli.console;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/**
 * What one process prints on one of its streams, as far as it has not been shown: the end of a line
 * that is not finished. Belongs to one {@link Screen}, which guards it.
 */
public final class StreamLineBuffer {
  /** A longer line is shown in pieces. */
  static final int LINE_BYTES_MAX = 64 * 1024;

  private final byte[] start = new byte[256]; // most lines that wait are short
  private byte[] waiting = start;
  private int length;

  /** Since when something waits. */
  long sinceNs;

  /** Whether no byte of the stream's current line has been shown yet. */
  boolean atStart = true;

  /** It went back to the start of its line, to write over it. */
  boolean returned;

  /** Whether this stream's unfinished line was ended to make way for other output. */
  boolean interrupted;

  /** Colours that it has set and not taken back. */
  String style = "";

  void add(byte[] bytes, int from, int to, long nowNs) {
    if (length == 0) {
      sinceNs = nowNs;
    }
    int needed = length + to - from;
    if (needed > waiting.length) {
      waiting = Arrays.copyOf(waiting, Math.max(needed, 2 * waiting.length));
    }
    System.arraycopy(bytes, from, waiting, length, to - from);
    length = needed;
  }

  void clear() {
    length = 0;
    waiting = start;
  }

  int length() {
    return length;
  }

  byte[] waiting() {
    return waiting;
  }

  String text() {
    return new String(waiting, 0, length, StandardCharsets.UTF_8);
  }

  /** Forgets what it has written over, apart from the newest text and what it began to write. */
  void dropOverwritten() {
    int end = length;
    while (end > 0 && waiting[end - 1] == '\r') {
      end--;
    }
    for (int i = end - 1; i >= 0; i--) {
      if (waiting[i] == '\r') {
        returned = true;
        dropFirst(i + 1);
        return;
      }
    }
    returned |= end < length;
  }

  /** How much of what waits can be shown without cutting a character of UTF-8. */
  int whole() {
    for (int i = length - 1; i >= Math.max(0, length - 3); i--) {
      int b = waiting[i] & 0xff;
      if (b >= 0xc0) {
        int bytes = b >= 0xf0 ? 4 : b >= 0xe0 ? 3 : 2;
        return i + bytes > length ? i : length;
      }
      if (b < 0x80) {
        return length;
      }
    }
    return length;
  }

  /** Keeps what lies behind {@code shown}. */
  void dropFirst(int shown) {
    System.arraycopy(waiting, shown, waiting, 0, length - shown);
    length -= shown;
  }
}
