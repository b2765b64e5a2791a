package dev.muster.worker.gang.line;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Comparator;

/**
 * A folder in shared memory that only this user may enter, with the socket at which hosts find
 * their islands. Who listens there owns the folder: without a listener it is left over.
 */
public final class SharedFolder implements AutoCloseable {
  private static final Path SHARED = Path.of("/dev/shm");
  private static final String NAME = "muster-gangs-";
  private static final String DOOR = "door";

  private final Path path;
  private final ServerSocketChannel door;

  /** Makes one, and removes those whose owners were killed. */
  public SharedFolder() throws IOException {
    var parent = Files.isWritable(SHARED) ? SHARED : Path.of(System.getProperty("java.io.tmpdir"));
    sweep(parent);
    path = Files.createTempDirectory(parent, NAME);
    door = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
    var hidden = path.resolve(DOOR + ".new"); // hidden until the socket listens
    door.bind(UnixDomainSocketAddress.of(hidden));
    Files.move(hidden, door(), StandardCopyOption.ATOMIC_MOVE);
  }

  /** Makes one to which no host connects, so its socket only shows that the owner is alive. */
  public static SharedFolder withoutHosts() throws IOException {
    var folder = new SharedFolder();
    Thread.startVirtualThread(() -> {
      try {
        while (true) {
          folder.accept().close();
        }
      } catch (IOException closed) {
        // The folder is gone.
      }
    });
    return folder;
  }

  private static void sweep(Path parent) throws IOException {
    try (var folders = Files.newDirectoryStream(parent, NAME + "*")) {
      for (var folder : folders) {
        if (Files.isReadable(folder) && isLeft(folder.resolve(DOOR))) {
          delete(folder);
        }
      }
    }
  }

  /** Whether the owner of a door is gone. */
  public static boolean isLeft(Path door) {
    if (!Files.exists(door)) {
      return false; // about to be made, or to go
    }
    try (var owner = SocketChannel.open(UnixDomainSocketAddress.of(door))) {
      return false;
    } catch (IOException nobody) {
      return true;
    }
  }

  /** Where it is; empty at first, but for the door. */
  public Path path() {
    return path;
  }

  /** Where to connect. */
  public Path door() {
    return path.resolve(DOOR);
  }

  /**
   * Waits for the next connection.
   *
   * @throws IOException the folder was closed
   */
  public SocketChannel accept() throws IOException {
    return door.accept();
  }

  /** Removes a folder and all in it, also while others do. */
  public static void delete(Path folder) {
    try (var files = Files.walk(folder)) {
      for (var file : files.sorted(Comparator.reverseOrder()).toList()) {
        Files.deleteIfExists(file);
      }
    } catch (IOException | UncheckedIOException e) {
      // gone, or still written to by a process that is being killed: the next start sweeps it
    }
  }

  @Override
  public void close() throws IOException {
    door.close();
    delete(path);
  }
}
