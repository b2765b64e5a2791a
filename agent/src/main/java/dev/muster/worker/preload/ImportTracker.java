package dev.muster.worker.preload;

import dev.muster.protocol.frame.Frames;
import dev.muster.protocol.run.RunJson;
import dev.muster.worker.process.LaunchSpec;
import dev.muster.worker.process.ProcessLauncher;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks the imports of the command whose ranks are started, from the cache and from the rank that
 * records them (the learner). One thread.
 */
final class ImportTracker {
  private static final Logger LOG = LoggerFactory.getLogger(ImportTracker.class);
  private static final long OWN_BYTES_MAX = 4 << 20;
  private static final String EDITED = "edited since"; // in the place of its import lines

  private final ImportProfileCache cache;
  private final Path files;
  private String key = "";
  private ImportProfile learnt = ImportProfile.NOTHING;
  private List<Path> homes = List.of();
  private ImportRecordingRank learner;
  private int learners;

  /**
   * Creates a tracker that knows no imports until the first command.
   *
   * @param files prefix of the names of the files in which ranks record their imports
   */
  ImportTracker(ImportProfileCache cache, Path files) {
    this.cache = cache;
    this.files = files;
  }

  ImportProfile learnt() {
    return learnt;
  }

  /**
   * A rank of this command is about to be started.
   *
   * @return whether a parent that was made from the earlier profile may hold modules that this
   *     script does not import: the script is another one, or the imports in the user's own files
   *     have changed
   */
  boolean outdatedBy(LaunchSpec spec, PythonCommand command) {
    var now = key(spec, command);
    homes = List.of(home(command), real(Path.of("").toAbsolutePath()));
    if (learner != null && (learner.ended() || !now.equals(key))) {
      digest();
    }
    if (!now.equals(key)) {
      learner = null;
      learnt = cache.read(now);
      boolean first = key.isEmpty();
      key = now;
      return forgetEdited() || !first;
    }
    return forgetEdited();
  }

  /** Returns the profile for another node; empty if it is too large for a message. */
  String text() {
    try {
      byte[] json = RunJson.bytes(learnt.took(0));
      return json.length > Frames.MAX_BYTES / 2 ? "" : new String(json, StandardCharsets.UTF_8);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /**
   * Takes the {@link #text} of another node if that profile has more imports, and returns whether
   * it was taken. This node's libraries may differ, so its first rank still records its imports.
   */
  boolean adopt(String text) {
    if (text.isEmpty()) {
      return false;
    }
    try {
      var offered = RunJson.value(text.getBytes(StandardCharsets.UTF_8), ImportProfile.class);
      if (!offered.exceeds(learnt)) {
        return false;
      }
      learnt = offered.completed(false);
      forgetEdited();
      return true;
    } catch (IOException e) {
      LOG.info("cannot read another node's import profile: cause={}", "" + e);
      return false;
    }
  }

  /** Returns the folder that Python searches first for the script's imports. */
  static Path home(PythonCommand command) {
    var here = real(Path.of("").toAbsolutePath());
    if (command.module()) {
      return here;
    }
    var program = real(here.resolve(command.program()));
    return Files.isDirectory(program) ? program : program.getParent();
  }

  private static Path real(Path path) {
    try {
      return path.toRealPath();
    } catch (IOException gone) {
      return path;
    }
  }

  private static String key(LaunchSpec spec, PythonCommand command) {
    return String.join(
        "\0",
        "" + ProcessLauncher.findOnPath(spec.command().getFirst()),
        spec.environment().getOrDefault("PYTHONPATH", ""),
        Path.of("").toAbsolutePath().toString(),
        command.kind());
  }

  private boolean forgetEdited() {
    var edited =
        learnt.own().entrySet().stream()
            .filter(file -> !file.getValue().equals(importLines(file.getKey())))
            .findFirst();
    edited.ifPresent(file -> {
      LOG.info(
          "recording the import profile again because a file's imports changed: file={}",
          file.getKey());
      learnt = ImportProfile.NOTHING;
    });
    boolean installed =
        learnt.libraries().entrySet().stream()
            .anyMatch(folder -> !folder.getValue().equals(changedMs(folder.getKey())));
    if (learnt.complete() && installed) {
      learnt = learnt.completed(false); // new versions may import more
    }
    return edited.isPresent();
  }

  private static String importLines(String file) {
    var path = Path.of(file);
    try {
      return Files.size(path) > OWN_BYTES_MAX
          ? ""
          : ImportLines.of(Files.readString(path, StandardCharsets.ISO_8859_1));
    } catch (IOException gone) {
      return "";
    }
  }

  private static Long changedMs(String file) {
    return Path.of(file).toFile().lastModified();
  }

  /**
   * Returns a recording for the imports of the rank that starts now.
   *
   * @return null if the profile is complete, or another rank is recording
   */
  ImportRecordingRank newLearner() {
    if (learner != null || learnt.complete()) {
      return null;
    }
    try {
      learner = new ImportRecordingRank(Path.of(files + ".imports" + ++learners));
    } catch (IOException e) {
      LOG.info("cannot record the import profile: cause={}", "" + e);
    }
    return learner;
  }

  /**
   * Lets one more process write into the current learner's file.
   *
   * @return null: there is no learner
   */
  ImportRecordingRank joinLearner() {
    if (learner == null || learner.ended()) {
      return null;
    }
    learner.join();
    return learner;
  }

  boolean learnsFrom(ImportRecordingRank rank) {
    return learner == rank;
  }

  /** Adds the imports that the learner has recorded; returns whether there was anything new. */
  boolean digest() {
    var from = learner;
    if (from == null) {
      return false;
    }
    if (from.ended()) {
      learner = null;
    }
    try {
      var notes = from.more() ? from.read() : ImportNotes.of("");
      var libraries = new HashMap<String, Long>();
      notes.libraries().forEach(folder -> libraries.put(folder, changedMs(folder)));
      var more = learnt.with(notes, own(notes.own()), libraries);
      boolean anything = more.exceeds(learnt);
      if (!notes.own().isEmpty()) { // the script has begun
        learnt = more.completed(!anything && from.ended());
        cache.write(key, learnt);
      }
      return anything;
    } catch (IOException e) {
      LOG.info("cannot record the import profile: cause={}", "" + e);
      return false;
    } finally {
      if (from.ended()) {
        from.close();
      }
    }
  }

  /**
   * Returns the import lines of the files in the user's own folders; other files may be generated
   * and short-lived. A known file keeps the lines that were checked at this rank's start, since it
   * may have been edited afterwards.
   */
  private Map<String, String> own(Map<String, String> executed) {
    var own = new HashMap<String, String>();
    executed.forEach((file, changed) -> {
      boolean same = changed.equals(changedMs(file).toString());
      if (homes.stream().anyMatch(real(Path.of(file))::startsWith)) {
        own.put(file, learnt.own().getOrDefault(file, same ? importLines(file) : EDITED));
      }
    });
    return own;
  }

  /** Records the modules that cannot be shared. */
  void unsafe(Map<String, String> reasons) {
    learnt = learnt.withUnsafe(reasons);
    cache.write(key, learnt);
  }

  /** Records how long a parent took to import all modules that can be shared. */
  void took(double seconds) {
    learnt = learnt.took(seconds);
    cache.write(key, learnt);
  }

  /** Stops recording imports, and keeps those recorded so far. */
  void close() {
    if (learner != null) {
      learner.end();
      digest();
    }
  }
}
