package dev.muster.cli.console;

import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.TimeUnit;

/**
 * A console that is no terminal: a file, a pipe. What processes print goes there byte for byte,
 * with a prefix before each line. A line that is not finished comes once it has waited, so that a
 * question is seen; if other output arrives meanwhile, the line is ended, and its rest starts a new
 * one.
 */
final class PlainOutput {
  private static final long WAITS_NS = TimeUnit.MILLISECONDS.toNanos(250);

  private final PrintStream out;
  private StreamLineBuffer open; // whose line is not finished

  PlainOutput(PrintStream out) {
    this.out = out;
  }

  /** Returns whether a stream has left a line unfinished. */
  boolean lineOpen() {
    return open != null;
  }

  boolean isOpen(StreamLineBuffer voice) {
    return open == voice;
  }

  /** Ends the unfinished line, if there is one. */
  void breakLine() {
    if (open != null) {
      out.write('\n');
      open.interrupted = true;
      open.atStart = true;
      open = null;
    }
  }

  void say(StreamLineBuffer voice, byte[] prefix, byte[] bytes, int length, long nowNs) {
    int end = length;
    while (end > 0 && bytes[end - 1] != '\n') {
      end--;
    }
    if (end > 0) {
      flush(voice, prefix, voice.length());
      write(voice, prefix, bytes, 0, end);
    }
    if (end < length) {
      voice.add(bytes, end, length, nowNs);
    }
    if (voice == open || voice.length() > StreamLineBuffer.LINE_BYTES_MAX) {
      flush(voice, prefix, voice.whole());
    }
  }

  /** Shows what has waited long enough. */
  void look(StreamLineBuffer voice, byte[] prefix, long nowNs) {
    if (voice.length() > 0 && nowNs - voice.sinceNs >= WAITS_NS) {
      flush(voice, prefix, voice.whole());
    }
  }

  /** Ends a stream: its buffered bytes are printed as its last line. */
  void end(StreamLineBuffer voice, byte[] prefix) {
    flush(voice, prefix, voice.length());
    if (voice == open) {
      out.write('\n');
      voice.atStart = true;
      open = null;
    }
  }

  private void flush(StreamLineBuffer voice, byte[] prefix, int length) {
    if (length > 0) {
      write(voice, prefix, voice.waiting(), 0, length);
      voice.dropFirst(length);
    }
  }

  private void write(StreamLineBuffer voice, byte[] prefix, byte[] bytes, int from, int to) {
    if (open != voice) {
      breakLine();
    }
    int at = from;
    if (voice.interrupted && bytes[from] == '\n') {
      at++; // its line has been ended already
    }
    voice.interrupted = false;
    while (at < to) {
      int end = at;
      while (end < to && bytes[end] != '\n' && bytes[end] != '\r') {
        end++;
      }
      boolean ended = end < to && bytes[end] == '\n';
      boolean text = end > at;
      if (voice.atStart ? text || ended : voice.returned && text) {
        out.write(prefix, 0, prefix.length);
      }
      int next = Math.min(to, end + 1);
      out.write(bytes, at, next - at);
      open = ended ? null : voice;
      voice.atStart = ended || (voice.atStart && !text);
      voice.returned = end < to && !ended;
      at = next;
    }
  }

  static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }
}
