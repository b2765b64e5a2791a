package dev.muster.master.report;

import dev.muster.protocol.run.FileCopies;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Notices that the run folder or a part of it was deleted or renamed, and recreates the files that
 * the run needs to continue. Not thread-safe.
 */
final class RunFolderRepair {
  private final RunFolder folder;
  private final FileCopies copies;
  private final FileCopies addresses;
  private final Path journal;
  private final Set<Path> seen = new LinkedHashSet<>();
  private Object eventsKey; // the inode of events.jsonl, which this process holds open

  RunFolderRepair(RunFolder folder) {
    this.folder = folder;
    this.copies = FileCopies.of(folder);
    this.addresses = new FileCopies(List.of(folder.console(), folder.jmx()));
    this.journal = folder.journalOfRound(0);
    remember();
  }

  /** Notes which files exist. */
  void remember() {
    copies.refresh();
    addresses.refresh();
    List.of(
            folder.root(),
            folder.events(),
            folder.logs(),
            folder.samples(),
            journal,
            folder.journalOfMasters())
        .stream()
        .filter(Files::exists)
        .forEach(seen::add);
    key(folder.events()).ifPresent(key -> eventsKey = key);
  }

  /** Returns the files that have vanished since they were noted. */
  List<Path> missing() {
    var missing = new ArrayList<>(seen.stream().filter(Files::notExists).toList());
    missing.addAll(copies.missing());
    return missing;
  }

  /**
   * Leaves a link at the old path of a renamed run folder, which all processes keep using.
   *
   * @return the message for the user; empty if the folder was not renamed
   */
  Optional<String> followRename() throws IOException {
    var moved = Files.notExists(folder.root()) ? openEvents() : Optional.<Path>empty();
    if (moved.isEmpty()) {
      return Optional.empty();
    }
    Files.createDirectories(folder.root().getParent());
    Files.deleteIfExists(folder.root()); // the link of an earlier rename
    Files.createSymbolicLink(folder.root(), moved.get().getParent());
    return Optional.of(
        "the run folder %s was moved to %s: Muster left a link at the old path and continues;"
                .formatted(folder.root(), moved.get().getParent())
            + " keep the link until the run has ended");
  }

  /** The kernel knows the current path of an open file. */
  private Optional<Path> openEvents() throws IOException {
    try (var descriptors = Files.newDirectoryStream(Path.of("/proc/self/fd"))) {
      for (Path descriptor : descriptors) {
        if (key(descriptor).filter(key -> key.equals(eventsKey)).isPresent()) {
          return Optional.of(Files.readSymbolicLink(descriptor)).filter(Files::exists);
        }
      }
    }
    return Optional.empty();
  }

  private static Optional<Object> key(Path file) {
    try {
      return Optional.ofNullable(Files.readAttributes(file, BasicFileAttributes.class).fileKey());
    } catch (IOException absent) {
      return Optional.empty();
    }
  }

  /**
   * Recreates the folders and the small files.
   *
   * @param missing the result of {@link #missing}
   * @return the message for the user
   */
  String restore(List<Path> missing) throws IOException {
    if (Files.isSymbolicLink(folder.root()) && Files.notExists(folder.root())) {
      Files.delete(folder.root());
    }
    RunFolder.complete(folder.root());
    copies.restore();
    addresses.restore();
    if (missing.contains(folder.samples())) {
      Files.writeString(folder.samplesIncomplete(), "");
    }
    seen.removeAll(missing);
    return message(missing);
  }

  private String message(List<Path> missing) {
    var text = new StringBuilder();
    if (missing.contains(folder.job()) && missing.contains(folder.events())) {
      text.append("the run folder %s was deleted".formatted(folder.root()));
    } else {
      String names =
          missing.stream()
              .map(path -> folder.root().relativize(path).toString())
              .filter(name -> !name.isEmpty())
              .collect(Collectors.joining(", "));
      text.append("in the run folder %s, these were deleted: %s".formatted(folder.root(), names));
    }
    text.append("; Muster recreated what the run needs, and training continues");
    if (missing.contains(folder.logs())) {
      text.append("; the output of running workers is no longer saved");
    }
    if (missing.contains(journal) || missing.contains(folder.journalOfMasters())) {
      text.append("; without the journal, --resume starts from the newest checkpoint");
    }
    return text + "; to end the run, use Ctrl-C or muster stop";
  }
}
