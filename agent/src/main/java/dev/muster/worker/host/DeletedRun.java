package dev.muster.worker.host;

import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;

/**
 * A run whose folder was deleted. Its shared memory is named after that folder's path, so a new run
 * at the same path would resume from its snapshots, or kill its workers.
 */
public final class DeletedRun {
  /** The deleted run has an agent on this host. */
  public static final class StillRunningException extends IOException {
    private static final long serialVersionUID = 1L;

    private StillRunningException(Path root) {
      super(
          "the run folder was deleted, but its run is still running: folder="
              + root
              + "; nothing was started. Stop that run first, or choose another folder");
    }
  }

  private DeletedRun() {}

  /**
   * Called before a run folder is created. Does nothing if the folder exists.
   *
   * @throws StillRunningException nothing was removed
   */
  public static void removeSharedMemory(Path folder) throws IOException {
    var run = new RunFolder(folder);
    Path root = run.root();
    if (Files.exists(root, LinkOption.NOFOLLOW_LINKS)) {
      return;
    }
    Path real = Files.createDirectories(root.getParent()).toRealPath().resolve(run.run().name());
    var left = new RunFolder(real).sharedOfAllHosts().stream().filter(Files::exists).toList();
    for (Path shared : left) {
      SharedFolder.requireOwn(shared);
      if (Leftovers.sockets(shared).stream().anyMatch(Leftovers::answers)) {
        throw new StillRunningException(root);
      }
    }
    for (Path shared : left) {
      AgentClaim.sweep("*", shared);
      Checkpoints.deleteTree(shared);
    }
  }
}
