package dev.muster.worker.host;

import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.List;

/**
 * A run whose files were deleted. Its shared memory is named after its folder's path, so a new run
 * at the same path would resume from its snapshots, or kill its workers.
 */
public final class DeletedRun {
  /** The deleted run has an agent on this host. */
  public static final class StillRunningException extends IOException {
    private static final long serialVersionUID = 1L;

    /** Names the run folder that is in use. */
    public StillRunningException(Path root) {
      super(
          "the files of an earlier run were deleted, but it is still running: folder="
              + root
              + "; nothing was started. Stop that run first (after Ctrl-Z: fg, then Ctrl-C), or"
              + " choose another name or folder");
    }
  }

  private DeletedRun() {}

  /**
   * Called before a run folder is created. Does nothing if the folder exists.
   *
   * @throws StillRunningException nothing was removed
   */
  public static void removeSharedMemory(Path folder) throws IOException {
    if (Files.notExists(folder, LinkOption.NOFOLLOW_LINKS)) {
      removeSharedMemory(new RunFolder(folder));
    }
  }

  /**
   * Called before a folder is used for another run.
   *
   * @throws StillRunningException nothing was removed
   */
  public static void removeSharedMemory(RunFolder folder) throws IOException {
    if (hasAgent(folder)) {
      throw new StillRunningException(folder.root());
    }
    for (Path shared : sharedMemory(folder)) {
      AgentClaim.sweep("*", shared);
      Checkpoints.deleteTree(shared);
    }
  }

  /** Returns whether an agent on this host, running or suspended, uses this folder's path. */
  public static boolean hasAgent(RunFolder folder) throws IOException {
    for (Path shared : sharedMemory(folder)) {
      try {
        SharedFolder.requireOwn(shared);
        if (Leftovers.sockets(shared).stream().anyMatch(Leftovers::answers)) {
          return true;
        }
      } catch (NoSuchFileException ended) {
        // Its last agent has just removed the folder.
      }
    }
    return false;
  }

  private static List<Path> sharedMemory(RunFolder folder) throws IOException {
    return folder.sharedOfAllHosts().stream().filter(Files::exists).toList();
  }
}
