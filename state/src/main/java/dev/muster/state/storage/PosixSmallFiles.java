package dev.muster.state.storage;

import dev.muster.protocol.run.GitIgnore;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.StreamSupport;

/**
 * Small files in a folder that all hosts see, readable only by their owner. A file is written under
 * a temporary name first, and gets its final name in one step.
 */
final class PosixSmallFiles implements SmallFiles {
  private static final long FIRST_PAUSE_MS = 20;
  private static final long LAST_PAUSE_MS = 1280;

  /** Random, because processes of different containers have the same ids. */
  private static final String TEMPORARY = "." + UUID.randomUUID() + "-";

  private static final AtomicLong TEMPORARIES = new AtomicLong();
  private static final Set<StandardOpenOption> NEW =
      Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE);
  private static final FileAttribute<?> PRIVATE =
      PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------"));

  private final Path root;
  private final Mount mount;
  private final ExclusiveName hardLink;
  private volatile boolean isIgnored; // by git
  private volatile ExclusiveName naming; // null until fencing is checked

  PosixSmallFiles(Path place) {
    this(place, new Mount(place), ExclusiveName::hardLink);
  }

  PosixSmallFiles(Path place, Mount mount, ExclusiveName hardLink) {
    this.root = place.toAbsolutePath().normalize().resolve(FOLDER);
    this.mount = mount;
    this.hardLink = hardLink;
  }

  @Override
  public void requireFencing() throws IOException {
    if (naming != null) {
      return;
    }
    var noLinks = objection(hardLink);
    if (noLinks.isEmpty()) {
      naming = hardLink;
      return;
    }
    ExclusiveName other =
        switch (mount.kind()) {
          case GCSFUSE -> ExclusiveName::symbolicLink;
          // Most FUSE servers check names only on their own host, which no local probe can show.
          case OTHER_FUSE -> throw cannotFence("a FUSE mount without hard links: " + noLinks.get());
          case NFS, SMB, COHERENT -> ExclusiveName::folder;
        };
    var objection = objection(other);
    if (objection.isPresent()) {
      throw cannotFence(objection.get());
    }
    naming = other;
  }

  /**
   * Gives one name twice, in a folder that exists already. Empty if only the first attempt
   * succeeds.
   */
  private Optional<String> objection(ExclusiveName way) throws IOException {
    var probe = Mount.existing(root).resolve(".probe-" + UUID.randomUUID());
    try {
      for (boolean first : List.of(true, false)) {
        var temporary = temporary(probe, new byte[1], false);
        try {
          if (way.give(temporary, probe) != first) {
            return Optional.of(first ? "a new name is refused" : "an existing file is replaced");
          }
        } catch (FileSystemException unsupported) {
          Files.deleteIfExists(temporary);
          return Optional.of(Objects.toString(unsupported.getReason(), unsupported.toString()));
        }
      }
      return Optional.empty();
    } finally {
      ExclusiveName.delete(probe);
    }
  }

  /** Not a definite error, because a file system that fails for a moment looks the same. */
  private IOException cannotFence(String reason) {
    return new IOException(
        ("the file system cannot create a file exclusively, so two nodes could both begin a named"
                + " run: place=%s reason=%s; name a mounted bucket as s3://BUCKET/PREFIX or"
                + " gs://BUCKET/PREFIX, or use a folder on NFS, Lustre or SMB (Azure Files), or run"
                + " without --name")
            .formatted(root.getParent(), reason));
  }

  @Override
  public boolean create(String path, byte[] content) throws IOException {
    requireFencing();
    var file = root.resolve(path);
    // A client that repeats a request whose answer was lost finds the name taken, too.
    return naming.give(temporary(file, content, true), file)
        || read(path).filter(found -> Arrays.equals(found, content)).isPresent();
  }

  @Override
  public void write(String path, byte[] content) throws IOException {
    var file = root.resolve(path);
    var temporary = temporary(file, content, false);
    try {
      replace(temporary, file);
    } catch (IOException e) {
      Files.deleteIfExists(temporary);
      throw e;
    }
  }

  /** SMB refuses to replace a file while another host has it open. */
  private static void replace(Path temporary, Path file) throws IOException {
    for (long pauseMs = FIRST_PAUSE_MS; ; pauseMs *= 4) {
      try {
        Files.move(temporary, file, StandardCopyOption.ATOMIC_MOVE);
        return;
      } catch (FileSystemException e) {
        if (pauseMs > LAST_PAUSE_MS || !Files.exists(temporary)) {
          throw e;
        }
        LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(pauseMs));
      }
    }
  }

  private Path temporary(Path file, byte[] content, boolean durable) throws IOException {
    if (!Files.isDirectory(file.getParent())) {
      Files.createDirectories(root.getParent());
      Files.createDirectories(
          file.getParent(),
          PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
      isIgnored = false; // the whole folder may have been deleted
    }
    if (!isIgnored) {
      GitIgnore.all(root);
      isIgnored = true;
    }
    var temporary = file.resolveSibling(TEMPORARY + TEMPORARIES.incrementAndGet() + ".tmp");
    try (var out = FileChannel.open(temporary, NEW, PRIVATE)) {
      for (var bytes = ByteBuffer.wrap(content); bytes.hasRemaining(); ) {
        out.write(bytes);
      }
      if (durable) {
        out.force(true);
      }
      return temporary;
    } catch (IOException e) {
      Files.deleteIfExists(temporary);
      throw e;
    }
  }

  @Override
  public Optional<byte[]> read(String path) throws IOException {
    var file = root.resolve(path);
    try {
      return Optional.of(mount.current(file.getParent(), () -> ExclusiveName.read(file)));
    } catch (NoSuchFileException absent) {
      return Optional.empty();
    }
  }

  @Override
  public List<String> list(String folder) throws IOException {
    try (var entries = mount.list(root.resolve(folder))) {
      return StreamSupport.stream(entries.spliterator(), false)
          .map(entry -> entry.getFileName().toString())
          .filter(name -> !name.startsWith("."))
          .sorted()
          .toList();
    } catch (NoSuchFileException absent) {
      return List.of();
    } catch (DirectoryIteratorException e) {
      throw e.getCause();
    }
  }

  @Override
  public void delete(String path) throws IOException {
    ExclusiveName.delete(root.resolve(path));
  }
}
