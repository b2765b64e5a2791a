package dev.muster.cli;

import dev.muster.cli.process.FolderRewind;
import dev.muster.cli.process.RunsDirectory;
import dev.muster.cli.rendezvous.NamedRewind;
import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.cli.rendezvous.RunRecord;
import dev.muster.cli.rendezvous.SoleNode;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.Storages;
import dev.muster.worker.host.DeletedRun;
import dev.muster.worker.host.Rewind;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** A run that a user wants to rewind or to clean up. */
sealed interface StoppedRun {
  /** Returns the folder or URI of its checkpoints, which need not exist. */
  String place();

  /** Returns how the user resumes it. */
  String resumedBy();

  /**
   * Rewinds the run, and returns the steps that were set aside.
   *
   * @throws UserError the run has not stopped; nothing was changed
   */
  List<Long> rewind(Rewind rewind) throws IOException, InterruptedException;

  /** Throws a {@link UserError} if the run is running or suspended. */
  void requireStopped() throws IOException, InterruptedException;

  /** Returns the folders on this host to which rewinds have moved the run's files. */
  List<Path> formerFolders() throws IOException;

  /** Returns the file that marks an interrupted rewind. */
  UnfinishedRewind unfinished();

  /** Completes a rewind that was interrupted, before the run starts. */
  default void completeRewind(Consumer<String> say) throws IOException, InterruptedException {
    var interrupted = unfinished().rest(place());
    if (interrupted.isPresent()) {
      say.accept("completing the interrupted rewind to step " + interrupted.get().step());
      complete(interrupted.get());
    }
  }

  /** Completes an interrupted rewind, which another node may be completing too. */
  default void complete(Rewind interrupted) throws IOException, InterruptedException {
    rewind(interrupted);
  }

  /** Returns the run that these checkpoints belong to; nothing if this host knows none. */
  static Optional<StoppedRun> of(CheckpointFolder checkpoints) throws IOException {
    var place = checkpoints.place();
    var given = checkpoints.run().map(run -> RunPointer.wholeRun(run.root()));
    if (given.isPresent() && Files.exists(RunPointer.file(given.get()))) {
      return Optional.of(new Named(place, given.get()));
    }
    if (!RendezvousStore.at(place).isEmpty()) {
      return Optional.of(Named.at(place));
    }
    return Stream.concat(checkpoints.run().stream(), RunsDirectory.standard().all().stream())
        .filter(run -> Files.exists(run.job()) && keepsCheckpointsIn(run, place))
        .findFirst()
        .map(run -> new Unnamed(place, run));
  }

  private static boolean keepsCheckpointsIn(RunFolder run, String place) {
    try {
      return CheckpointFolder.ofRun(run).equals(place);
    } catch (UserError unreadableJob) {
      return false;
    }
  }

  /** Finds a run by its name, its folder or, if it has a name, its checkpoint location. */
  static StoppedRun find(String name) throws IOException {
    if (Storages.remote(name)) {
      return Named.at(name);
    }
    var root = RunPointer.wholeRun(RunsDirectory.standard().find(name).root());
    var pointer = RunPointer.read(root);
    if (pointer.isPresent()) {
      return new Named(pointer.get().place(), root);
    }
    var folder = new RunFolder(root);
    return Files.exists(folder.job())
        ? new Unnamed(CheckpointFolder.ofRun(folder), folder)
        : Named.at(root.toString());
  }

  private static UserError running(String run) {
    return UserError.usage(
        "nothing was changed, because the run %s is running or suspended; stop it first: %s"
            .formatted(run, ShellLine.muster("stop", run)));
  }

  /** A run whose master keeps its journal in the run folder. */
  record Unnamed(String place, RunFolder folder) implements StoppedRun {
    /** Completes an interrupted rewind of the run in this folder. */
    static void completeRewind(RunFolder folder, Consumer<String> say)
        throws IOException, InterruptedException {
      if (new UnfinishedRewind(folder.root().toString()).exists()) {
        new Unnamed(CheckpointFolder.ofRun(folder), folder).completeRewind(say);
      }
    }

    @Override
    public UnfinishedRewind unfinished() {
      return new UnfinishedRewind(folder.root().toString());
    }

    @Override
    public List<Path> formerFolders() throws IOException {
      return FolderRewind.formerFolders(folder);
    }

    @Override
    public void requireStopped() throws IOException, InterruptedException {
      Preflight.noMasterOnAnyHost(folder);
      if (DeletedRun.hasAgent(folder)) {
        throw running(RunsDirectory.nameOf(folder));
      }
    }

    @Override
    public String resumedBy() {
      return ShellLine.muster("run", "--resume", RunsDirectory.nameOf(folder));
    }

    @Override
    public List<Long> rewind(Rewind rewind) throws IOException, InterruptedException {
      if (Files.exists(folder.journalOfMasters())) {
        throw UserError.usage(
            "the run has several masters, whose journals on other hosts would bring its later steps"
                + " back; only a run with a --name can be rewound then");
      }
      if (!Files.exists(folder.progress())) {
        throw UserError.usage(
            "nothing was changed, because %s is missing; begin a new run, or resume this one first"
                .formatted(folder.progress()));
      }
      requireStopped();
      unfinished().begin(rewind);
      var steps = FolderRewind.apply(folder, rewind);
      unfinished().end();
      return steps;
    }
  }

  /**
   * A run whose record is beside its checkpoints.
   *
   * @param home {@code runs/NAME}; null if this host has none
   */
  record Named(String place, Path home) implements StoppedRun {
    private static Named at(String place) throws IOException {
      var record = RendezvousStore.at(place).record();
      if (record.isEmpty()
          && !new UnfinishedRewind(place).exists()
          && Storages.smallFiles(place).read(Rewind.DONE).isEmpty()) {
        throw UserError.usage(
            "no named run has begun here: place=%s; give the run's name or its run folder"
                .formatted(place));
      }
      var home = record.map(found -> RunsDirectory.standard().path().resolve(found.name()));
      boolean isOwn =
          home.isPresent()
              && RunPointer.read(home.get()).filter(own -> own.place().equals(place)).isPresent();
      return new Named(place, isOwn ? home.get() : null);
    }

    @Override
    public String resumedBy() {
      return "the run's own command";
    }

    @Override
    public UnfinishedRewind unfinished() {
      return new UnfinishedRewind(place);
    }

    @Override
    public List<Path> formerFolders() throws IOException {
      if (home == null) {
        return List.of();
      }
      var folders = RunPointer.read(home).orElseThrow().formerNodeFolders(home);
      return folders.stream().map(RunFolder::root).toList();
    }

    @Override
    public void requireStopped() throws IOException, InterruptedException {
      requireNoAgent();
      var store = RendezvousStore.at(place);
      var found = store.record().orElse(null);
      var signed = found == null ? null : signed(store, found.name(), false);
      RunRecord record = signed == null ? found : signed.record().orElseThrow();
      if (record != null
          && NamedRewind.isRunning(signed == null ? store : signed, record, signed != null)) {
        throw running(record.name());
      }
    }

    @Override
    public List<Long> rewind(Rewind rewind) throws IOException, InterruptedException {
      requireStopped();
      return new SoleNode(Storages.smallFiles(place)).run(() -> apply(rewind));
    }

    @Override
    public void complete(Rewind interrupted) throws IOException, InterruptedException {
      new SoleNode(Storages.smallFiles(place))
          .run(() -> {
            var left = unfinished().rest(place);
            if (left.isEmpty()) {
              return List.of();
            }
            requireStopped();
            return apply(left.get());
          });
    }

    private List<Long> apply(Rewind rewind) throws IOException, InterruptedException {
      var store = RendezvousStore.at(place);
      var found = store.record().orElse(null);
      var signed = found == null ? null : signed(store, found.name(), rewind.step() > 0);
      RunRecord record = signed == null ? found : signed.record().orElseThrow();
      var unfinished = unfinished();
      boolean isRepeated = unfinished.exists();
      unfinished.begin(rewind);
      if (signed != null && !NamedRewind.renew(signed, record, rewind)) {
        if (!isRepeated) {
          unfinished.end();
        }
        throw running(record.name());
      }
      final var steps = rewind.apply(0, List.of());
      if (rewind.step() == 0) {
        NamedRewind.forget(place, Set.of(UnfinishedRewind.FILE, Rewind.DONE, SoleNode.FOLDER));
      }
      if (home != null) {
        Files.deleteIfExists(new RunFolder(home).result());
      }
      unfinished.end();
      return steps;
    }

    /** An agent outlives a {@code muster run} that was killed, and a deleted location. */
    private void requireNoAgent() throws IOException {
      var pointer = home == null ? null : RunPointer.read(home).orElseThrow();
      for (var folder : home == null ? List.<RunFolder>of() : pointer.nodeFolders(home)) {
        if (DeletedRun.hasAgent(folder)) {
          throw running(pointer.name());
        }
      }
    }

    /** Returns null if this host lacks the run's token, which starting over does not need. */
    private RendezvousStore signed(RendezvousStore store, String name, boolean isNeeded)
        throws IOException, InterruptedException {
      try {
        var token = RunToken.peek(store, home);
        var signed = token.signing(store, name);
        if (isNeeded && signed.record().isEmpty()) {
          token.record(store, name);
        }
        return signed.record().isPresent() ? signed : null;
      } catch (UserError noToken) {
        if (isNeeded) {
          throw noToken;
        }
        return null;
      }
    }
  }
}
