package dev.muster.cli.process;

import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.worker.host.DeletedRun;
import dev.muster.worker.host.Rewind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;

/**
 * Applies a rewind to the folder of a run without a name. The next master has no journal, so it
 * takes the generation from {@code progress.json} and the checkpoints from the storage.
 */
public final class FolderRewind {
  /** The prefix of the folders, within the run folder, to which a rewind moves the run's files. */
  public static final String FORMER = "before-rewind-";

  /** Has the step of the last rewind, as in Python's {@code muster._recovery.changes}. */
  static final String NOTE = "restart/rewound";

  private FolderRewind() {}

  /** Rewinds a stopped run, and returns the steps that were set aside. */
  public static List<Long> apply(RunFolder folder, Rewind rewind) throws IOException {
    var progress = RunFiles.read(folder.progress(), Progress.class).orElseThrow();
    // The file may lag behind a master that was killed while it formed a group.
    long generation = progress.generation() + 1;
    final var steps =
        rewind.apply(generation, Objects.requireNonNullElse(progress.inDoubt(), List.of()));
    DeletedRun.removeSharedMemory(folder);
    var former = Files.createTempDirectory(folder.root(), FORMER);
    var root = folder.root();
    for (var path :
        List.of(
            folder.journal(),
            folder.samples(),
            folder.result(),
            root.resolve("snapshots"),
            root.resolve(FinalCheckpoint.LOGGER_NOTES))) {
      move(path, root, former);
    }
    LeftoverSnapshots.delete(Path.of(rewind.place(), FinalCheckpoint.LOGGER_NOTES), _ -> true);
    try (var notes = Files.list(Files.createDirectories(root.resolve("restart")))) {
      for (var note : notes.filter(each -> !rewind.keeps("" + each.getFileName())).toList()) {
        move(note, root, former);
      }
    }
    RunFolder.complete(root);
    RunFiles.writeText(root.resolve(NOTE), "" + rewind.step());
    RunFiles.writeText(folder.samplesIncomplete(), "");
    var fields = RunFiles.read(folder.progress(), ObjectNode.class).orElseThrow();
    fields.put("generation", generation).put("step", rewind.step());
    fields.put("state", RunState.CANCELLED.name()).put("detail", "rewound");
    fields.putArray("inDoubt");
    RunFiles.write(folder.progress(), fields);
    return steps;
  }

  /** Returns the folders to which rewinds have moved the run's files. */
  public static List<Path> formerFolders(RunFolder folder) throws IOException {
    try (var paths = Files.list(folder.root())) {
      return paths.filter(path -> ("" + path.getFileName()).startsWith(FORMER)).sorted().toList();
    }
  }

  private static void move(Path path, Path from, Path to) throws IOException {
    if (Files.exists(path)) {
      var target = to.resolve(from.relativize(path));
      Files.createDirectories(target.getParent());
      Files.move(path, target);
    }
  }
}
