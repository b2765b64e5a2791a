package dev.muster.cli.process;

import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/** Reads the notes that a run's agents write for the user. Single-threaded. */
final class AgentNotes {
  private static final int PIECE_BYTES = 16 * 1024;
  private static final long LOOK_NS = TimeUnit.SECONDS.toNanos(2);

  private final Path agents;
  private final Map<Path, ByteTail> tails = new TreeMap<>();
  private final byte[] piece = new byte[PIECE_BYTES];
  private long dueNs = System.nanoTime();
  private boolean expected;

  AgentNotes(RunFolder folder) {
    this.agents = folder.agents();
  }

  /** Has a later poll read, because there may be new lines. */
  void expect() {
    expected = true;
  }

  /** New lines; each is written at once, so none comes in parts. */
  List<String> poll() throws IOException {
    if (!expected || System.nanoTime() - dueNs < 0) {
      return List.of();
    }
    dueNs = System.nanoTime() + LOOK_NS;
    find();
    var lines = new ArrayList<String>();
    for (var tail : tails.values()) {
      int read = tail.read(piece);
      new String(piece, 0, read, StandardCharsets.UTF_8).lines().forEach(lines::add);
    }
    expected = !lines.isEmpty();
    return lines;
  }

  /** Makes the next poll read. */
  void last() {
    dueNs = System.nanoTime();
  }

  /** What is there is no news. */
  void skip() throws IOException {
    find();
    for (var tail : tails.values()) {
      tail.skip();
    }
  }

  private void find() throws IOException {
    try (var files =
        Files.newDirectoryStream(
            agents, file -> file.toString().endsWith(RunFolder.NOTES_SUFFIX))) {
      files.forEach(file -> tails.computeIfAbsent(file, ByteTail::new));
    } catch (DirectoryIteratorException e) {
      throw e.getCause();
    } catch (NoSuchFileException none) {
      // a run without agents so far
    }
  }
}
