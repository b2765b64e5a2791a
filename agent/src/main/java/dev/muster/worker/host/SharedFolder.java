package dev.muster.worker.host;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;

/**
 * Checks the run's folder in shared memory. Its name is predictable, so another user can create it
 * first, and could then replace the key and the pickled states that ranks read there.
 */
final class SharedFolder {
  private SharedFolder() {}

  static void requireOwn(Path folder) throws IOException {
    var owner = Files.getOwner(folder, LinkOption.NOFOLLOW_LINKS);
    var user = Files.getOwner(Path.of("/proc/self"));
    if (!owner.equals(user)) {
      throw new IOException(
          ("the run's shared memory belongs to another user: folder=%s expected=%s actual=%s;"
                  + " remove it, or name another run folder")
              .formatted(folder, user.getName(), owner.getName()));
    }
  }
}
