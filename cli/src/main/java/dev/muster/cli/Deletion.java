package dev.muster.cli;

import dev.muster.cli.console.CheckpointTable;
import dev.muster.cli.console.Figures;
import dev.muster.cli.process.LeftoverSnapshots;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.Mark;
import dev.muster.state.storage.Retention;
import dev.muster.state.storage.SetAside;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * One line that {@code muster checkpoints prune} prints, and the deletion that it announces. The
 * newest checkpoint is deleted last, so an interrupted command leaves a run that resumes.
 *
 * @param action null for a line about files that stay
 */
record Deletion(String text, Action action) {
  /** Deletes the line's files; may be repeated. */
  interface Action {
    void run(Consumer<String> say) throws IOException;
  }

  /** Returns the deletion of the states that were set aside, and are not marked to keep. */
  static List<Deletion> ofSetAside(CheckpointFolder folder, Optional<StoppedRun> run)
      throws IOException {
    var deletions = new ArrayList<>(ofSetAsideCheckpoints(folder));
    for (var former : run.isPresent() ? run.get().formerFolders() : List.<Path>of()) {
      var snapshots = former.resolve("snapshots");
      if (Files.isDirectory(snapshots)) {
        deletions.add(
            new Deletion(
                "snapshots that were set aside in " + snapshots,
                _ -> LeftoverSnapshots.delete(snapshots, _ -> true)));
      }
    }
    return deletions;
  }

  private static List<Deletion> ofSetAsideCheckpoints(CheckpointFolder folder) throws IOException {
    var setAsideCheckpoints = new Catalog(folder.storage()).listSetAside();
    var kept =
        setAsideCheckpoints.stream()
            .filter(each -> each.mark() == Mark.USER)
            .map(SetAside::step)
            .toList();
    var deletion =
        setAside(
            folder, setAsideCheckpoints.stream().filter(each -> each.mark() != Mark.USER).toList());
    return kept.isEmpty()
        ? List.of(deletion)
        : List.of(deletion, new Deletion("set aside, and marked to keep: steps " + kept, null));
  }

  /** Returns the deletion of the checkpoints that a retention does not keep. */
  static List<Deletion> ofOlder(CheckpointFolder folder, Retention retention) throws IOException {
    var catalog = new Catalog(folder.storage());
    var entries = catalog.list();
    var kept =
        retention.decide(entries, catalog.newestValid(entries), 0).stream()
            .filter(Retention.Decision::keep)
            .map(Retention.Decision::step)
            .toList();
    var older = entries.stream().filter(each -> each.complete() && !kept.contains(each.step()));
    return List.of(checkpoints(folder, older.toList()), new Deletion("kept: steps " + kept, null));
  }

  /** Returns the deletions of a run's checkpoints and of Muster's other files for it. */
  static List<Deletion> ofRun(CheckpointFolder folder, Optional<StoppedRun> run)
      throws IOException {
    var catalog = new Catalog(folder.storage());
    var files = new RunRemoval(folder, run);
    var deletions = new ArrayList<Deletion>();
    deletions.add(setAside(folder, catalog.listSetAside()));
    deletions.add(checkpoints(folder, catalog.list()));
    deletions.addAll(files.deletions());
    return deletions;
  }

  private static Deletion setAside(CheckpointFolder folder, List<SetAside> all) {
    long bytes = all.stream().mapToLong(SetAside::sizeBytes).sum();
    var steps = all.stream().map(each -> each.step() + remark(each.mark())).toList();
    Action action =
        _ -> {
          for (var checkpoint : all) {
            folder.storage().deleteSetAside(checkpoint);
          }
        };
    return new Deletion(
        CheckpointTable.setAside(all.size(), bytes) + ": steps " + steps,
        all.isEmpty() ? null : action);
  }

  private static Deletion checkpoints(CheckpointFolder folder, List<Catalog.Entry> all) {
    long bytes = all.stream().mapToLong(Catalog.Entry::sizeBytes).sum();
    var steps = all.stream().map(each -> each.step() + remark(each.mark())).toList();
    Action action =
        _ -> {
          for (var checkpoint : all) {
            folder.storage().delete(checkpoint.step());
          }
        };
    var text =
        "%s to delete in %s, with %s: steps %s"
            .formatted(
                Figures.count(all.size(), "checkpoint", "checkpoints"),
                folder.place(),
                Figures.bytes(bytes),
                steps);
    return new Deletion(text, all.isEmpty() ? null : action);
  }

  private static String remark(Mark mark) {
    return mark == Mark.USER ? " (marked to keep)" : "";
  }
}
