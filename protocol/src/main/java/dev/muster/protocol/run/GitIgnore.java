package dev.muster.protocol.run;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;

/** Keeps {@code git add} from staging the keys and arguments in Muster's folders. */
public final class GitIgnore {
  private static final String FILE = ".gitignore";

  private GitIgnore() {}

  /** Ignores all of a folder, unless {@code --run-dir} names the user's own project. */
  public static void all(Path folder) {
    boolean isProject =
        Path.of("").toAbsolutePath().startsWith(folder.toAbsolutePath().normalize())
            || Files.exists(folder.resolve(".git"));
    if (!isProject) {
      write(folder, "*\n");
    }
  }

  /** Ignores one file in a folder that other programs use too. */
  public static void only(Path file) {
    write(file.getParent(), "/%s\n/%s\n".formatted(FILE, file.getFileName()));
  }

  private static void write(Path folder, String patterns) {
    var file = folder.resolve(FILE);
    try {
      if (Files.notExists(file)) {
        Files.writeString(file, patterns, StandardOpenOption.CREATE_NEW);
      } else if (Files.size(file) == 0) { // as a full disk leaves it
        Files.writeString(file, patterns);
      }
    } catch (IOException e) {
      // Another node was faster, or the write of a file that the run needs reports the cause.
    }
  }
}
