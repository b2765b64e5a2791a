package dev.muster.worker.preload;

import java.util.regex.Pattern;
import java.util.zip.CRC32C;

/**
 * What of a Python file tells whether it may import something else than before, or in another
 * environment: its lines with "import", "environ" or "sys.path". Other edits keep what was learnt.
 * Pure.
 */
final class ImportLines {
  private static final Pattern WORDS = Pattern.compile("import|environ|sys\\.path");

  private ImportLines() {}

  /**
   * The same for the same lines in the same order.
   *
   * @param text one character for each byte
   */
  static String of(String text) {
    var sum = new CRC32C();
    boolean goesOn = false; // in parentheses or behind a backslash
    for (var line : text.split("\\R")) {
      if (goesOn || WORDS.matcher(line).find()) {
        sum.update(line.strip().getBytes(java.nio.charset.StandardCharsets.ISO_8859_1));
        boolean opens = line.contains("(") && !line.contains(")");
        goesOn = line.endsWith("\\") || (goesOn || opens) && !line.contains(")");
      }
    }
    return Long.toHexString(sum.getValue());
  }
}
