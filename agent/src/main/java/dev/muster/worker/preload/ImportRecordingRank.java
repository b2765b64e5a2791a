package dev.muster.worker.preload;

import dev.muster.protocol.run.FolderWatch;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;

/** The ranks that write what they import into one file, and how far that was read. One thread. */
final class ImportRecordingRank {
  private static final int CALM_LOOKS = 3; // a large library loads for a while without a word
  private static final int DORMANT_LOOKS = 20;

  private final Path file;
  private final FolderWatch watch = FolderWatch.inherited();
  private long size;
  private int calmLooks;
  private long read;
  private int writers = 1;

  /**
   * Makes the file; a rank writes only into one that is there.
   *
   * @throws IOException it cannot be made
   */
  ImportRecordingRank(Path file) throws IOException {
    this.file = file.toAbsolutePath();
    Files.deleteIfExists(file);
    Files.createFile(file);
  }

  Path file() {
    return file;
  }

  /** Another process writes into the file too. */
  void join() {
    writers++;
  }

  /** Notes that a process that wrote into the file has ended. */
  void leave() {
    writers--;
  }

  /** All processes are gone. */
  void end() {
    writers = 0;
  }

  boolean ended() {
    return writers <= 0;
  }

  /** Whether there is something new, and nothing was added since the last calls. */
  boolean calm() {
    long before = size;
    size = watch.changed(file.getParent()) ? file.toFile().length() : size;
    calmLooks = size == before ? calmLooks + 1 : 0;
    return calmLooks >= CALM_LOOKS && size > read;
  }

  /** Whether nothing was added for so long that the script has probably imported all. */
  boolean dormant() {
    return calmLooks >= DORMANT_LOOKS;
  }

  /** Whether there is something that was not read. */
  boolean more() {
    return file.toFile().length() > read;
  }

  /** All that it has written so far. */
  ImportNotes read() throws IOException {
    var bytes = Files.readAllBytes(file);
    read = bytes.length;
    return ImportNotes.of(new String(bytes, StandardCharsets.UTF_8));
  }

  /** No more is written then, though the rank lives on. */
  void close() {
    try {
      Files.deleteIfExists(file);
    } catch (IOException e) {
      // it stays in the run folder
    }
  }
}
