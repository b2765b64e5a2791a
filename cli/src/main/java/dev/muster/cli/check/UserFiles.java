package dev.muster.cli.check;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.stream.Collectors;

/**
 * The user's files during a rehearsal. The ranks keep each file before they change it, and note the
 * change in a log, as {@code muster_undo.py} describes.
 */
final class UserFiles {
  // As in muster_undo.py.
  private static final String LOG = "undo.lock";
  private static final String OVERLAID = "overlaid";

  private static final String SUBJECT = "writes";

  /** Each file takes a rename or two, which a network file system can delay. */
  private static final Duration LIMIT = Duration.ofHours(1);

  private final Path root;
  private final ProcessBuilder undo;
  private final boolean hasOverlay;
  private Finding outcome;

  /**
   * Begins the log.
   *
   * @param root the rehearsal's temporary folder
   * @param hasOverlay whether an overlay discards the writes below the working folder
   */
  UserFiles(Path root, JobPython python, boolean hasOverlay) throws IOException {
    this.root = root;
    this.hasOverlay = hasOverlay;
    var program = JobPython.client().resolve("muster/_before_script/muster_undo.py");
    undo = new ProcessBuilder(python.interpreter(), "-B", "-S", "" + program, "" + root);
    undo.environment().putAll(python.environment());
    undo.environment().remove("PYTHONSAFEPATH"); // the program imports a module beside it
    Files.createFile(root.resolve(LOG));
    if (hasOverlay) {
      Files.createFile(root.resolve(OVERLAID));
    }
  }

  /**
   * Puts the files back, after the ranks were killed and before the temporary folder is removed.
   * After Ctrl-C two threads call this; the second waits for the first, and gets the same finding.
   */
  synchronized Finding putBack() {
    if (outcome == null) {
      try {
        outcome = judged(Invocation.of(undo, LIMIT));
      } catch (IOException e) {
        outcome = failed(e.toString());
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        outcome = failed(e.toString());
      }
    }
    return outcome;
  }

  private Finding judged(Invocation undone) {
    var lines = undone.output().lines().limit(5).collect(Collectors.joining("; "));
    if (undone.failure().isPresent()) {
      return failed(lines);
    }
    return Finding.ok(
        SUBJECT,
        (hasOverlay ? "what the script wrote below the working folder is discarded; " : "")
            + "its %schanges through Python and PyTorch are undone"
                .formatted(hasOverlay ? "other " : "")
            + (lines.isEmpty() ? "" : "; you may delete the files that it wrote: " + lines));
  }

  private Finding failed(String cause) {
    return Finding.fail(
        SUBJECT,
        ("cannot undo all of the script's changes: %s; before the real run, move your files back"
                + " from .%s/before, in the working folder or in a folder above the files")
            .formatted(cause, root.getFileName()));
  }
}
