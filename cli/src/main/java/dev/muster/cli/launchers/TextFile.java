package dev.muster.cli.launchers;

import dev.muster.cli.UserError;
import dev.muster.protocol.job.UserText;
import java.nio.file.Path;
import java.util.List;

/** Reads files with one entry on each line, such as hostfiles. */
public final class TextFile {
  private TextFile() {}

  /** Returns the lines without surrounding blanks. Comments become empty lines. */
  public static List<String> lines(Path file, String what) {
    try {
      return UserText.read(file.toAbsolutePath())
          .lines()
          .map(line -> line.strip().startsWith("#") ? "" : line.strip())
          .toList();
    } catch (UserText.UnreadableException e) {
      throw UserError.usage("cannot read the " + what + ": " + e.getMessage());
    }
  }
}
