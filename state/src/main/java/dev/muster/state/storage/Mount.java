package dev.muster.state.storage;

import dev.muster.os.Posix;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Optional;

/**
 * Reads the files that other hosts have written, through the caches of a file system's client. NFS
 * and gcsfuse remember for up to a minute which file a name stands for, or that it stands for none.
 * Any thread.
 */
final class Mount {
  private static final int ATTEMPTS = 3;
  private static final long PAGE_BYTES = 4096;
  private static final Path MOUNTS = Path.of("/proc/self/mounts");

  enum Kind {
    NFS,
    SMB,
    GCSFUSE,
    OTHER_FUSE,
    /** A local file system, or one whose servers revoke what clients cache, such as Lustre. */
    COHERENT;

    /** GKE mounts gcsfuse with the bare type {@code fuse}, so its made-up size identifies it. */
    static Kind of(String type, long blockBytes, long totalBytes) {
      return switch (type) {
        case "nfs", "nfs4" -> NFS;
        case "cifs", "smb3" -> SMB;
        case "fuse.gcsfuse" -> GCSFUSE;
        case "fuse" -> blockBytes == 1 << 17 && totalBytes == 1L << 50 ? GCSFUSE : OTHER_FUSE;
        default -> type.startsWith("fuse.") ? OTHER_FUSE : COHERENT;
      };
    }
  }

  /** Brings the client's view of the names in one folder up to date. */
  interface Refresh {
    void of(Path folder) throws IOException;
  }

  interface Read<T> {
    T get() throws IOException;
  }

  private final Path place;
  private final Refresh refresh;
  private volatile Kind kind; // null before the first use
  private volatile long blockBytes = PAGE_BYTES;

  Mount(Path place) {
    this.place = place.toAbsolutePath();
    this.refresh =
        folder -> {
          if (kind() == Kind.GCSFUSE) {
            relist(folder);
          } else {
            revalidate(folder);
          }
        };
  }

  Mount(Kind kind, Refresh refresh) {
    this.place = null;
    this.kind = kind;
    this.refresh = refresh;
  }

  Kind kind() {
    if (kind == null) {
      try {
        var folder = existing(place).resolve("."); // Only a lookup inside triggers an automount.
        var store = Files.getFileStore(folder);
        var mounts = new String(Files.readAllBytes(MOUNTS), StandardCharsets.UTF_8);
        blockBytes = Math.max(PAGE_BYTES, store.getBlockSize());
        kind =
            Kind.of(
                topmostType(mounts, folder.toRealPath().toString()).orElse(store.type()),
                store.getBlockSize(),
                store.getTotalSpace());
      } catch (IOException notInTheMountTable) {
        return Kind.COHERENT;
      }
    }
    return kind;
  }

  boolean isFuse() {
    return kind() == Kind.GCSFUSE || kind() == Kind.OTHER_FUSE;
  }

  /** Returns the file system's block size, but at least a page. */
  long blockBytes() {
    kind();
    return blockBytes;
  }

  /** The JDK takes the first entry of a mount point, which for an automount is {@code autofs}. */
  static Optional<String> topmostType(String mounts, String folder) {

    return mounts
        .lines()
        .map(line -> line.split(" "))
        .filter(entry ->
            entry.length > 2 && (folder + "/").startsWith(entry[1].translateEscapes() + "/"))
        .reduce((earlier, later) -> later[1].length() >= earlier[1].length() ? later : earlier)
        .map(entry -> entry[2]);
  }

  private boolean caches() {
    return kind() != Kind.COHERENT && kind() != Kind.OTHER_FUSE;
  }

  /** Reads in a folder as its server has it now. */
  <T> T current(Path folder, Read<T> read) throws IOException {
    if (!caches()) {
      return read.get();
    }
    for (int attempt = 1; ; attempt++) {
      refreshWithParents(folder);
      try {
        return read.get();
      } catch (IOException e) {
        // Replacing a file makes its readers on other hosts fail with ESTALE.
        if (e instanceof NoSuchFileException || attempt == ATTEMPTS) {
          throw e;
        }
      }
    }
  }

  /** Reads a file whose content never changes. */
  <T> T cachedIfFound(Path folder, Read<T> read) throws IOException {
    try {
      return read.get();
    } catch (IOException e) {
      if (!caches()) {
        throw e;
      }
      return current(folder, read);
    }
  }

  DirectoryStream<Path> list(Path folder) throws IOException {
    Read<DirectoryStream<Path>> open = () -> Files.newDirectoryStream(folder);
    return kind() == Kind.GCSFUSE ? cachedIfFound(folder, open) : current(folder, open);
  }

  private void refreshWithParents(Path folder) throws IOException {
    try {
      refresh.of(folder);
    } catch (NoSuchFileException absentOrCachedAsAbsent) {
      refreshWithParents(folder.getParent());
      refresh.of(folder);
    }
  }

  /**
   * A client drops the names of a folder whose attributes have changed. Without statx, opening the
   * folder fetches them, except with {@code nocto}.
   */
  static void revalidate(Path folder) throws IOException {
    if (!Posix.revalidate(folder)) {
      Files.newDirectoryStream(folder).close();
    }
  }

  /** A listing in gcsfuse asks the bucket, and replaces the cached entries. */
  static void relist(Path folder) throws IOException {
    try (var entries = Files.newDirectoryStream(folder)) {
      entries.forEach(_ -> {});
    } catch (DirectoryIteratorException e) {
      throw e.getCause();
    }
  }

  /** Returns the path, or the nearest of its parents that exists. */
  static Path existing(Path path) {
    var there = path;
    while (there.getParent() != null && !Files.exists(there)) {
      there = there.getParent();
    }
    return there;
  }
}
