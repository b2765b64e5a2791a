package dev.muster.worker.host;

import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What a node remembers of its checkpoint location. A location that is unmounted or moved leaves a
 * path at which writes still succeed, but where no later start looks. Any thread.
 */
public final class LocationTrace {
  private static final Logger LOG = LoggerFactory.getLogger(LocationTrace.class);
  private static final String FILE = "stored-in";

  private final RunFolder folder;
  private final AtomicBoolean hasSaved = new AtomicBoolean();
  private volatile Object first; // the device and inode of the location; null: not seen yet

  LocationTrace(RunFolder folder) {
    this.folder = folder;
  }

  /** Returns whether the node with this run folder has saved a state of the run in a place. */
  public static boolean hasStored(RunFolder folder, String place) throws IOException {
    var file = folder.root().resolve(FILE);
    return Files.isReadable(file) && Files.readString(file).equals(place);
  }

  /** A rank has saved a state. Returns at once, since the location may hang. */
  void saved(Supplier<String> place) {
    if (!hasSaved.getAndSet(true)) {
      Thread.ofPlatform().daemon().name("agent-location").start(() -> note(place.get()));
    }
  }

  private void note(String place) {
    first = identity(place);
    try {
      if (Files.exists(folder.runId()) && !hasStored(folder, place)) {
        RunFiles.writeText(folder.root().resolve(FILE), place);
      }
    } catch (IOException e) {
      LOG.warn("cannot note the checkpoint location in the run folder: cause={}", e.toString());
    }
  }

  /** Returns whether the path no longer leads to the folder that was seen first. */
  boolean hasChanged(String place) {
    return first != null && !first.equals(identity(place));
  }

  private static Object identity(String place) {
    try {
      return Storages.remote(place)
          ? null
          : Files.readAttributes(Path.of(place), BasicFileAttributes.class).fileKey();
    } catch (IOException absent) {
      return null;
    }
  }
}
