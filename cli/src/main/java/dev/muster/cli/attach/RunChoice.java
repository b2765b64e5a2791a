package dev.muster.cli.attach;

import dev.muster.cli.UserError;
import dev.muster.cli.process.RunsDirectory;
import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.job.UserPath;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.SmallFiles;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.file.Files;
import picocli.CommandLine.Option;

/** Finds the run that a command is about, by its id, folder or name. */
public final class RunChoice {
  /** The help of the RUN parameter that goes with this flag. */
  public static final String RUN = "Run id, name or folder. Default: the newest.";

  @Option(
      names = "--checkpoints",
      paramLabel = "FOLDER|URI",
      description = "Where the named run RUN is stored, if it was not started in this directory.")
  private String place;

  /**
   * Finds a run.
   *
   * @param run as the user typed it; null for the newest
   * @throws UserError if there is none
   */
  public FoundRun find(String run) throws IOException {
    var found = findAnywhere(run);
    if (found instanceof FolderRun(var folder)) {
      RunsDirectory.standard().findWithMaster(folder.root().toString());
    }
    return found;
  }

  /** Like {@link #find}, but also finds an unnamed run of which this host has only an agent. */
  public FoundRun findAnywhere(String run) throws IOException {
    if (place != null) {
      return stored(place, run);
    }
    if (run != null && Storages.remote(run)) {
      return stored(run, null);
    }
    var folder = new RunFolder(RunPointer.wholeRun(RunsDirectory.standard().find(run).root()));
    boolean isPlace =
        Files.notExists(folder.job())
            && Files.isDirectory(folder.root().resolve(SmallFiles.FOLDER));
    return isPlace && RunPointer.read(folder.root()).isEmpty()
        ? stored(folder.root().toString(), null)
        : of(folder);
  }

  /** Returns the run of a folder that {@link RunsDirectory} has found. */
  public static FoundRun of(RunFolder folder) throws IOException {
    var pointer = RunPointer.read(folder.root()).orElse(null);
    return pointer == null
        ? new FolderRun(folder)
        : new RendezvousRun(pointer.name(), pointer.open(), folder.root());
  }

  private static FoundRun stored(String given, String run) {
    var place = Storages.absolute(UserPath.expand(given));
    try {
      var store = RendezvousStore.at(place);
      var name =
          store
              .record()
              .orElseThrow(() -> UserError.failed("no named run has begun here: place=" + place))
              .name();
      if (run != null && !run.equals(name)) {
        throw UserError.failed(
            "another run is stored here: place=%s expected=%s actual=%s"
                .formatted(place, run, name));
      }
      var folder = RunsDirectory.standard().path().resolve(name);
      var pointer = RunPointer.read(folder).filter(here -> here.place().equals(place));
      return new RendezvousRun(name, store, pointer.isPresent() ? folder : null);
    } catch (IOException e) {
      throw UserError.failed("cannot read the run: place=" + place + " cause=" + e.getMessage());
    }
  }
}
