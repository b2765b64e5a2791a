package dev.muster.worker.host;

import static java.nio.file.LinkOption.NOFOLLOW_LINKS;
import static java.nio.file.StandardCopyOption.COPY_ATTRIBUTES;

import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the files that an attempt of a command has written in its working folder, before the
 * command starts again. This is for commands that are not Python, whose calls Muster cannot follow
 * as {@code muster_attempts.py} does.
 *
 * <p>The files stay where they are, because the command may resume from them. Small ones are
 * copied. Large ones get a hard link, which outlasts their deletion or replacement, but not a write
 * in place.
 *
 * @param working the working folder of the command
 * @param copiedBytesMax the limit for all copies; if too small, a model that is overwritten in
 *     place is lost; if too large, each restart takes longer and fills the disk
 * @param searchMax the time limit of the search, since the working folder may hold a dataset of
 *     millions of files
 */
record EarlierFiles(Path working, long copiedBytesMax, Duration searchMax) {
  private static final Logger LOG = LoggerFactory.getLogger(EarlierFiles.class);

  private record Written(Path file, long bytes) {}

  /** Keeps the files written after {@code since} in the folder {@code kept}; returns a message. */
  Optional<String> keep(Instant since, Path kept) {
    var files = new ArrayList<Written>();
    final boolean isComplete = search(since, files);
    files.sort(Comparator.comparingLong(Written::bytes));
    long bytes = 0;
    int linked = 0;
    int failed = 0;
    for (var written : files) {
      bytes += written.bytes();
      var target = kept.resolve(working.relativize(written.file()));
      try {
        Files.createDirectories(target.getParent());
        if (bytes <= copiedBytesMax) {
          Files.copy(written.file(), target, COPY_ATTRIBUTES);
        } else {
          Files.createLink(target, written.file());
          linked++;
        }
      } catch (IOException e) {
        LOG.warn("cannot keep file={} cause={}", written.file(), e.toString());
        failed++;
      }
    }
    if (!isComplete) {
      return Optional.of(
          ("the working folder is too large to search within %d s, so the restarted command may"
                      + " overwrite the files of its earlier attempt; %d files were found")
                  .formatted(searchMax.toSeconds(), files.size())
              + (files.isEmpty()
                  ? ""
                  : ", and %d are kept in %s".formatted(files.size() - failed, kept)));
    }
    return files.isEmpty() ? Optional.empty() : Optional.of(line(kept, linked, failed));
  }

  private static String line(Path kept, int linked, int failed) {
    return "the files that the earlier attempt wrote in the working folder are kept in "
        + kept
        + (linked == 0
            ? ""
            : "; %d large ones are hard links, which a write in place changes too"
                .formatted(linked))
        + (failed == 0 ? "" : "; %d could not be kept, see the agent's log".formatted(failed));
  }

  /**
   * Searches breadth first, because outputs are seldom as deep as datasets and libraries.
   *
   * @return false if the time has run out
   */
  private boolean search(Instant since, List<Written> found) {
    long deadlineNs = System.nanoTime() + searchMax.toNanos();
    var folders = new ArrayDeque<>(List.of(working));
    while (!folders.isEmpty()) {
      try (var entries = Files.newDirectoryStream(folders.remove(), EarlierFiles::mayBeOutput)) {
        for (Path entry : entries) {
          if (System.nanoTime() - deadlineNs > 0) {
            LOG.warn("the search for the earlier attempt's files ends early, at {}", entry);
            return false;
          }
          var attributes = Files.readAttributes(entry, BasicFileAttributes.class, NOFOLLOW_LINKS);
          // A folder with a job.conf is a run folder.
          if (attributes.isDirectory() && Files.notExists(entry.resolve("job.conf"))) {
            folders.add(entry);
          } else if (attributes.isRegularFile()
              && attributes.size() > 0
              && !attributes.lastModifiedTime().toInstant().isBefore(since)) {
            found.add(new Written(entry, attributes.size()));
          }
        }
      } catch (IOException | DirectoryIteratorException e) {
        LOG.info("a folder is not searched for the earlier attempt's files: {}", e.toString());
      }
    }
    return true;
  }

  private static boolean mayBeOutput(Path entry) {
    var name = entry.getFileName().toString();
    return !name.startsWith(".") && !name.equals("__pycache__") && !name.equals("site-packages");
  }
}
