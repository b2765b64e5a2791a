package dev.muster.cli.process;

import dev.muster.protocol.job.UserFolders;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/**
 * Runs whose folder is not below {@code runs/}, so that commands in the working directory that
 * started them find them all the same. A link each, named by the run; what cannot be noted costs
 * only that.
 *
 * @param links the links of one working directory; need not exist
 */
public record KnownRuns(Path links) {
  private static final int KEPT = 100;

  /** Returns the runs of this working directory, which are listed in the user's state folder. */
  static KnownRuns here() {
    var directory = Path.of("").toAbsolutePath().toString();
    return new KnownRuns(
        UserFolders.own()
            .state()
            .resolve("runs")
            .resolve(Integer.toHexString(directory.hashCode())));
  }

  /** Notes a run that begins, and forgets those that are gone or long ago. */
  void add(RunFolder run) {
    try {
      Files.createDirectories(links);
      var link = links.resolve(run.root().getFileName() + "-" + System.currentTimeMillis());
      Files.createSymbolicLink(link, run.root());
      var there = entries().stream().filter(Files::exists).limit(KEPT).toList();
      for (var old : entries()) {
        if (!there.contains(old)) {
          Files.deleteIfExists(old);
        }
      }
    } catch (IOException | UnsupportedOperationException unnoted) {
      // the run itself has its folder
    }
  }

  /** Returns the run folders that still exist, the newest first. */
  List<Path> folders() {
    return entries().stream().filter(Files::isDirectory).map(KnownRuns::real).distinct().toList();
  }

  private List<Path> entries() {
    if (!Files.isDirectory(links)) {
      return List.of();
    }
    try (var all = Files.list(links)) {
      return all.sorted((a, b) -> Long.compare(noted(b), noted(a))).toList();
    } catch (IOException unreadable) {
      return List.of();
    }
  }

  private static long noted(Path link) {
    var name = link.getFileName().toString();
    try {
      return Long.parseLong(name.substring(name.lastIndexOf('-') + 1));
    } catch (NumberFormatException notOurs) {
      return 0;
    }
  }

  private static Path real(Path link) {
    try {
      return link.toRealPath();
    } catch (IOException gone) {
      return link;
    }
  }
}
