package dev.muster.protocol.run;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Copies in memory of small text files that a run needs, to write them again if they are deleted.
 * Not thread-safe.
 */
public final class FileCopies {
  private final List<Path> files;
  private final Map<Path, String> contents = new LinkedHashMap<>();

  /** Reads the given files that exist. */
  public FileCopies(List<Path> files) {
    this.files = List.copyOf(files);
    refresh();
  }

  /** Returns the copies of the files that a new master, a new agent or {@code --resume} reads. */
  public static FileCopies of(RunFolder folder) {
    return new FileCopies(
        List.of(
            folder.secret(),
            folder.authority(),
            folder.signed(),
            folder.runId(),
            folder.job(),
            folder.resized(),
            folder.masters(),
            folder.master(),
            folder.progress()));
  }

  /** Reads the files again. */
  public void refresh() {
    for (Path file : files) {
      try {
        if (Files.exists(file)) { // an exception costs more than the read
          contents.put(file, Files.readString(file));
        }
      } catch (IOException missing) {
        // the earlier copy stays, if there is one
      }
    }
  }

  /** The files that were read once and do not exist now. */
  public List<Path> missing() {
    return contents.keySet().stream().filter(Files::notExists).toList();
  }

  /** Writes the missing files, with mode 0600, into folders that must exist. */
  public void restore() throws IOException {
    for (Path file : missing()) {
      RunFiles.writeText(file, contents.get(file));
    }
  }
}
