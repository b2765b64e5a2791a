package dev.muster.protocol.job;

import java.io.ByteArrayOutputStream;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.StandardCharsets;

/**
 * Arguments that are not UTF-8, such as names of files from other times. A byte that no character
 * stands for is kept as half a surrogate pair, U+DC80 to U+DCFF, as Python does (PEP 383). Pure.
 */
public final class NonUtf8Arguments {
  private static final int HALF = 0xdc00;

  private NonUtf8Arguments() {}

  /** What a process was given, as a string that says it all. */
  public static String decode(byte[] word) {
    var text = new StringBuilder();
    var in = ByteBuffer.wrap(word);
    var out = CharBuffer.allocate(word.length);
    var decoder = StandardCharsets.UTF_8.newDecoder();
    while (true) {
      var result = decoder.decode(in, out, true);
      text.append(out.flip());
      out.clear();
      if (!result.isError()) {
        return text.toString();
      }
      for (int i = 0; i < result.length(); i++) {
        text.append((char) (HALF + (in.get() & 0xff)));
      }
      decoder.reset();
    }
  }

  /** Whether a word holds bytes that a JVM cannot pass on to a process. */
  public static boolean raw(String word) {
    return word.codePoints().anyMatch(NonUtf8Arguments::isByte);
  }

  private static boolean isByte(int c) {
    return HALF + 0x80 <= c && c <= HALF + 0xff;
  }

  /** A word in single quotes for {@code printf} of a shell, whose output is the word. */
  public static String printf(String word) {
    var format = new StringBuilder("'");
    for (byte b : bytes(word)) {
      boolean plain = b > 0 && Character.isLetterOrDigit(b);
      format.append(plain ? "" + (char) b : "\\%03o".formatted(b & 0xff));
    }
    return format.append('\'').toString();
  }

  private static byte[] bytes(String word) {
    var bytes = new ByteArrayOutputStream();
    word.codePoints()
        .forEach(c ->
            bytes.writeBytes(
                isByte(c)
                    ? new byte[] {(byte) (c - HALF)}
                    : Character.toString(c).getBytes(StandardCharsets.UTF_8)));
    return bytes.toByteArray();
  }

  /** A text of quoted strings that can be written as UTF-8 and read again. */
  static String escaped(String quoted) {
    if (!raw(quoted)) {
      return quoted;
    }
    var text = new StringBuilder();
    quoted
        .codePoints()
        .forEach(c -> text.append(isByte(c) ? "\\u%04x".formatted(c) : Character.toString(c)));
    return text.toString();
  }
}
