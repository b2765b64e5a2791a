package dev.muster.cli;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.cli.rendezvous.SoleNode;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.ChangeLog;
import dev.muster.state.storage.CheckpointCopy;
import dev.muster.state.storage.CheckpointKey;
import dev.muster.state.storage.DamagedCheckpointException;
import dev.muster.state.storage.Storages;
import dev.muster.worker.host.Rewind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.util.Optional;
import java.util.function.Consumer;
import picocli.CommandLine.Option;

/**
 * {@code --from}: a new run begins with a copy of another run's checkpoint. The flag may stay in
 * the line, which all nodes run at once and a scheduler repeats.
 */
final class Branch {
  /** The file in the new run's location with the step and the flag's value. It is written last. */
  private static final String FILE = "origin";

  /** As in Python's {@code muster._recovery.branch}. */
  private static final String NOTE = "restart/job-branched";

  @Option(
      names = "--from",
      paramLabel = "RUN[@STEP]|PATH",
      description =
          "Begin a new run with a copy of this checkpoint. Default for STEP: the newest. It may"
              + " stay in the line that resumes the new run.")
  private String from;

  boolean isGiven() {
    return from != null;
  }

  Origin origin() throws IOException {
    return Origin.find(from);
  }

  /** Gives a run that has not begun its first checkpoint, and leaves any other run alone. */
  void begin(RunPointer run, RendezvousStore store, Secret ofRun, Consumer<String> say)
      throws IOException, InterruptedException {
    if (isNeeded(run, store)) {
      var origin = origin();
      requireOtherPlace(origin, run);
      new SoleNode(Storages.smallFiles(run.place()))
          .run(() -> isNeeded(run, store) && copy(origin, run, ofRun, say));
    }
  }

  /** Returns whether {@link #begin} would copy a checkpoint, or throws its refusal. */
  boolean isNeeded(RunPointer run, RendezvousStore store) throws IOException {
    if (from == null) {
      return false;
    }
    boolean hasBegun =
        !store.isEmpty(); // read first, since the origin is written before the record
    var former = stored(store).map(words -> words[1]);
    if (former.isPresent() ? !former.get().equals(from) : hasBegun) {
      throw UserError.usage(
          ("nothing was started, because the run %s has begun already%s; to resume it, omit"
                  + " --from; for a new run, choose another --name and other --checkpoints")
              .formatted(run.name(), former.map(text -> ", from " + text).orElse("")));
    }
    return former.isEmpty();
  }

  private static void requireOtherPlace(Origin origin, RunPointer run) {
    if (origin.folder().place().equals(run.place())) {
      throw UserError.usage(
          "nothing was started, because --from names the run's own location; choose other"
              + " --checkpoints");
    }
  }

  private boolean copy(Origin origin, RunPointer run, Secret ofRun, Consumer<String> say)
      throws IOException {
    var source = origin.folder();
    long step = origin.manifest().step();
    var target = Storages.open(run.place());
    var files = Storages.smallFiles(run.place());
    if (!hasCopy(origin, run, new Catalog(target))) {
      say.accept("copying the checkpoint of step %d from %s".formatted(step, source.place()));
      new ChangeLog(files, ofRun).add(step, "begun from the checkpoint in " + source.place());
      var copy = new CheckpointCopy(source.storage(), origin.manifest(), target);
      try {
        copy.commit(copy.copyShards(run.name(), new CheckpointKey(ofRun)));
      } catch (DamagedCheckpointException | NoSuchFileException e) {
        throw UserError.usage(
            ("nothing was started, because step %d cannot be copied from %s: %s; if that"
                    + " run is training, mark the step first with muster checkpoints keep")
                .formatted(step, source.place(), e.getMessage()));
      }
    }
    if (!new Rewind(run.place(), step, Optional.empty()).inherit(source.place())) {
      say.accept(
          ("you may not read %s/.muster, so the new run begins without that run's doubts and"
                  + " skipped batches; ask its owner whether it has any")
              .formatted(source.place()));
    }
    files.write(FILE, (step + " " + from).getBytes(UTF_8));
    return true;
  }

  /** An interrupted start may have left the copy. Any other checkpoint there is refused. */
  private static boolean hasCopy(Origin origin, RunPointer run, Catalog target) throws IOException {
    var manifests = target.manifests(1).readable();
    if (manifests.stream()
        .anyMatch(each -> !each.run().equals(run.name()) || !origin.isOriginalOf(each))) {
      throw UserError.usage(
          ("nothing was started, because %s has a checkpoint of step %d, which --from does"
                  + " not name; choose an empty location")
              .formatted(run.place(), manifests.getFirst().step()));
    }
    return !manifests.isEmpty();
  }

  /** Notes for the ranks which step came from another run, whose folders they must leave alone. */
  static void tellRanks(RunFolder folder, RendezvousStore store) throws IOException {
    var origin = stored(store);
    if (origin.isPresent()) {
      var note = folder.root().resolve(NOTE);
      Files.createDirectories(note.getParent());
      RunFiles.writeText(note, origin.get()[0]);
    }
  }

  private static Optional<String[]> stored(RendezvousStore store) throws IOException {
    return store
        .kept(FILE)
        .map(bytes -> new String(bytes, UTF_8).split(" ", 2))
        .filter(words -> words.length == 2);
  }
}
