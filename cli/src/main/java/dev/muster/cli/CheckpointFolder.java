package dev.muster.cli;

import dev.muster.cli.process.RunsDirectory;
import dev.muster.cli.rendezvous.Outcome;
import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.cli.rendezvous.RunRecord;
import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.StoredJob;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.ChangeLog;
import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.Retention;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/**
 * The checkpoints a user means: those of a run, or of a storage.
 *
 * @param place folder or URI
 * @param run the folder that the user has named, or the run folder around it
 */
record CheckpointFolder(String place, CheckpointStorage storage, Optional<RunFolder> run) {
  /**
   * @param name run id, run folder or storage; null for the newest run
   * @throws UserError there is no such folder or no such storage, or nothing was ever written there
   */
  static CheckpointFolder find(String name) {
    var found = of(name);
    if (!Storages.remote(found.place) && !Files.isDirectory(Path.of(found.place))) {
      throw UserError.failed(
          "no checkpoints: run="
              + RunsDirectory.nameOf(found.run.orElseThrow())
              + " folder="
              + found.place
              + " does not exist; a run writes them when muster.checkpoint.persist is not 0s");
    }
    return found;
  }

  /** As {@link #find}, but the checkpoints' folder need not exist. */
  static CheckpointFolder of(String name) {
    if (name != null && Storages.remote(name)) {
      return open(name, null);
    }
    var found = RunsDirectory.standard().find(name);
    var place = Files.exists(found.job()) ? ofRun(found) : placeAt(found.root());
    var above = found.root().getParent();
    boolean isDefault = above != null && new RunFolder(above).checkpoints().equals(found.root());
    return open(place, isDefault ? new RunFolder(above) : found);
  }

  /** The folder of a named run points to its storage; any other folder is taken for a storage. */
  private static String placeAt(Path folder) {
    try {
      return RunPointer.read(folder).map(RunPointer::place).orElse(folder.toString());
    } catch (IOException e) {
      throw UserError.failed("cannot read " + RunPointer.file(folder) + ": " + e.getMessage());
    }
  }

  private static CheckpointFolder open(String place, RunFolder run) {
    try {
      return new CheckpointFolder(place, Storages.open(place), Optional.ofNullable(run));
    } catch (IOException e) {
      throw UserError.usage(e.getMessage());
    }
  }

  static String ofRun(RunFolder run) {
    try {
      var job = StoredJob.started(run).job();
      var folder = job.checkpoint().folder();
      return folder.isEmpty() ? run.checkpoints().toString() : Storages.absolute(folder);
    } catch (JobSpecException e) {
      throw UserError.failed(
          "cannot read the run's job configuration: file="
              + run.job()
              + " reason="
              + e.getMessage());
    }
  }

  /** Returns the log of the run's changes; nothing if this host cannot decrypt it. */
  Optional<ChangeLog> history() throws IOException {
    var unnamed =
        run.filter(folder -> Files.exists(folder.job()) && Files.notExists(folder.runId()));
    var files = Storages.smallFiles(unnamed.map(folder -> folder.root().toString()).orElse(place));
    return CheckpointTrust.secretOf(this).map(secret -> new ChangeLog(files, secret));
  }

  /** Returns how the run has ended; nothing while it trains, or if this user cannot tell. */
  Optional<Result> result() throws IOException {
    try {
      var record = RendezvousStore.at(Storages.absolute(place)).record();
      if (record.isPresent() || run.isEmpty()) {
        return record.map(RunRecord::outcome).map(Outcome::result);
      }
      return RunFiles.read(run.get().result(), Result.class);
    } catch (AccessDeniedException ofAnotherUser) {
      return Optional.empty();
    }
  }

  /** Returns the retention of the run's last start; nothing if this host has not seen that job. */
  Optional<Retention> retention() throws IOException {
    var root = run.map(RunFolder::root).orElse(null);
    var pointer = root == null ? Optional.<RunPointer>empty() : RunPointer.read(root);
    var folders = pointer.isPresent() ? pointer.get().nodeFolders(root).stream() : run.stream();
    return folders
        .filter(folder -> Files.exists(folder.job()))
        .max(Comparator.comparingLong(folder -> folder.job().toFile().lastModified()))
        .map(folder -> JobFile.started(folder).spec().checkpoint())
        .map(settings -> new Retention(settings.retained(), settings.keepEvery()));
  }

  /**
   * What there is; at least one.
   *
   * @throws UserError there is none
   */
  List<Catalog.Entry> entries() {
    try {
      var entries = new Catalog(storage).list();
      if (entries.isEmpty()) {
        throw UserError.failed("no checkpoints: folder=" + place + " has no step");
      }
      return entries;
    } catch (IOException e) {
      throw UserError.failed(e.getMessage());
    }
  }

  /**
   * @throws UserError it is not there, or was never committed
   */
  void requireComplete(long step) {
    var entries = entries();
    if (entries.stream().noneMatch(e -> e.step() == step && e.complete())) {
      boolean leftover = entries.stream().anyMatch(e -> e.step() == step);
      throw UserError.failed(
          (leftover ? "the checkpoint was never finished: step=" : "no such checkpoint: step=")
              + step
              + " folder="
              + place
              + " steps="
              + entries.stream().filter(Catalog.Entry::complete).map(Catalog.Entry::step).toList());
    }
  }
}
