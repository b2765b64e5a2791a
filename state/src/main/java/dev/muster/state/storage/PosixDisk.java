package dev.muster.state.storage;

import dev.muster.os.Posix;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/** The file system of the host, or one mounted there. Any thread. */
final class PosixDisk implements Disk {
  private final Mount mount;

  /** For files that no other host writes. */
  PosixDisk() {
    this(new Mount(Mount.Kind.COHERENT, _ -> {}));
  }

  PosixDisk(Mount mount) {
    this.mount = mount;
  }

  @Override
  public NewFile create(Path file) throws IOException {
    var channel = FileChannel.open(file, StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE);
    return new OpenFile(
        file, channel, new DirectChannel(file, StandardOpenOption.WRITE, mount), mount);
  }

  private record OpenFile(Path path, FileChannel channel, DirectChannel direct, Mount mount)
      implements NewFile {
    /** A bucket behind FUSE may refuse writes out of order, or upload the file at each fsync. */
    @Override
    public Optional<RangeWriter> anywhere(long sizeBytes) {
      if (mount.isFuse()) {
        return Optional.empty();
      }
      if (direct.isUsable()) {
        Posix.preallocate(path, sizeBytes); // ext4 runs direct writes into holes one after another
      }
      return Optional.of(new RangeWriter(channel, direct));
    }

    @Override
    public int write(ByteBuffer bytes) throws IOException {
      return channel.write(bytes);
    }

    @Override
    public void force() throws IOException {
      channel.force(true);
    }

    @Override
    public boolean isOpen() {
      return channel.isOpen();
    }

    @Override
    public void close() throws IOException {
      try (channel) {
        direct.close();
      }
    }
  }

  @Override
  public StoredFile open(Path file) throws IOException {
    Mount.Read<StoredFile> open =
        () -> new PosixFile(file, FileChannel.open(file, StandardOpenOption.READ), mount);
    // The other files have their generation in their name, and each rank may open thousands.
    return file.endsWith(CheckpointStorage.MANIFEST)
        ? mount.current(file.getParent(), open)
        : mount.cachedIfFound(file.getParent(), open);
  }

  @Override
  public void rename(Path from, Path to) throws IOException {
    Files.move(from, to, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
  }

  @Override
  public void delete(Path path) throws IOException {
    Files.deleteIfExists(path);
  }

  @Override
  public void createDirectory(Path directory) throws IOException {
    Files.createDirectories(directory);
  }

  @Override
  public void forceDirectory(Path directory) throws IOException {
    try (var channel = FileChannel.open(directory, StandardOpenOption.READ)) {
      channel.force(true);
    }
  }

  @Override
  public long usableBytes(Path path) throws IOException {
    return Files.getFileStore(Mount.existing(path)).getUsableSpace();
  }

  @Override
  public long device(Path path) throws IOException {
    return ((Number) Files.getAttribute(Mount.existing(path), "unix:dev")).longValue();
  }

  @Override
  public List<Entry> list(Path directory) throws IOException {
    var entries = new ArrayList<Entry>();
    try (var paths = mount.list(directory)) {
      for (var path : paths) {
        add(path, entries);
      }
    } catch (NoSuchFileException | NotDirectoryException none) {
      return List.of();
    }
    entries.sort(Comparator.comparing(Entry::name));
    return entries;
  }

  private static void add(Path path, List<Entry> entries) throws IOException {
    try {
      var found = Files.readAttributes(path, BasicFileAttributes.class);
      entries.add(
          new Entry(
              path.getFileName().toString(),
              found.isDirectory(),
              found.size(),
              found.lastModifiedTime().toMillis()));
    } catch (NoSuchFileException gone) {
      // another writer renamed or removed it since the directory was read
    }
  }
}
