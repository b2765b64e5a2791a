package dev.muster.protocol.job;

import java.io.FileInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;

/** Reads a text file that a user has written, such as a configuration or a hostfile. */
public final class UserText {
  static final int BYTES_MAX = 16 << 20;
  static final int LINES_MAX = 200_000;
  private static final String MARK = "\uFEFF"; // the byte-order mark of Windows' editors

  private UserText() {}

  /** The file cannot be read, is past a limit, or is not UTF-8. */
  public static final class UnreadableException extends IllegalArgumentException {
    private final int line;
    private final String reason;

    private UnreadableException(Path file, int line, String reason) {
      super(file + (line > 0 ? ":" + line : "") + ": " + reason);
      this.line = line;
      this.reason = reason;
    }

    /** Returns the number of the line, or -1 if the cause is the whole file. */
    int line() {
      return line;
    }

    String reason() {
      return reason;
    }
  }

  /**
   * Returns the text without a byte-order mark, and with lines that end in LF.
   *
   * @throws UnreadableException with the file, the line and the cause
   */
  public static String read(Path file) {
    var bytes = bytes(file);
    String text;
    try {
      text = StandardCharsets.UTF_8.newDecoder().decode(bytes).toString();
    } catch (CharacterCodingException malformed) {
      throw notUtf8(file, new String(bytes.array(), 0, bytes.position(), StandardCharsets.UTF_8));
    }
    if (text.indexOf(0) >= 0) { // Zero bytes are valid UTF-8, but no text has any.
      throw notUtf8(file, text.substring(0, text.indexOf(0)));
    }
    if (text.lines().limit(LINES_MAX + 1).count() > LINES_MAX) {
      throw new UnreadableException(file, -1, "the file has more than " + LINES_MAX + " lines");
    }
    return text.replace("\r\n", "\n").replace('\r', '\n').replaceAll("(?m)^" + MARK, "");
  }

  private static ByteBuffer bytes(Path file) {
    try (var in = new FileInputStream(file.toFile())) {
      var bytes = in.readNBytes(BYTES_MAX + 1);
      if (bytes.length > BYTES_MAX) {
        throw new UnreadableException(
            file, -1, "the file is too large (over %d MiB)".formatted(BYTES_MAX >> 20));
      }
      return ByteBuffer.wrap(bytes);
    } catch (IOException e) {
      // The message has the form "FILE (No such file or directory)".
      var cause = String.valueOf(e.getMessage()).replaceFirst("(?s).* \\((.*)\\)$", "$1");
      throw new UnreadableException(file, -1, cause);
    }
  }

  private static UnreadableException notUtf8(Path file, String readable) {
    int line = (int) (readable + " ").lines().count();
    return new UnreadableException(file, line, "the file is not UTF-8 text; save it as UTF-8");
  }
}
