package dev.muster.state.storage;

import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.BasicFileAttributes;

/**
 * Gives a finished file its name in one step that fails if the name is taken. {@code O_EXCL} would
 * not do: a writer that is killed after the create leaves the name taken and the file empty.
 */
interface ExclusiveName {
  /** The file in a name that is a {@link #folder}. */
  String CONTENT = "content";

  /**
   * Returns whether the name was free. Takes over the temporary file, which is in the same folder.
   */
  boolean give(Path temporary, Path name) throws IOException;

  /** Atomic on NFS too. */
  static boolean hardLink(Path temporary, Path name) throws IOException {
    try {
      Files.createLink(name, temporary);
      return true;
    } catch (FileAlreadyExistsException taken) {
      return false;
    } finally {
      Files.deleteIfExists(temporary);
    }
  }

  /** In gcsfuse, a symbolic link is one object, written on the precondition that it is new. */
  static boolean symbolicLink(Path temporary, Path name) throws IOException {
    try {
      Files.createSymbolicLink(name, temporary.getFileName());
      return true;
    } catch (FileAlreadyExistsException taken) {
      Mount.relist(name.getParent());
      if (Files.readSymbolicLink(name).equals(temporary.getFileName())) {
        return true; // the request was repeated
      }
      Files.deleteIfExists(temporary);
      return false;
    }
  }

  /** Neither POSIX nor SMB lets a rename replace a folder that has a file in it. */
  static boolean folder(Path temporary, Path name) throws IOException {
    var folder = Files.createTempDirectory(name.getParent(), ".");
    try {
      Files.move(temporary, folder.resolve(CONTENT), StandardCopyOption.ATOMIC_MOVE);
      Files.move(folder, name, StandardCopyOption.ATOMIC_MOVE);
      return true;
    } catch (FileSystemException e) {
      delete(folder);
      Files.deleteIfExists(temporary);
      // File systems differ in the error for a taken name, and a lookup may be cached.
      try (var names = Files.list(name.getParent())) {
        if (names.noneMatch(name::equals)) {
          throw e;
        }
      }
      return false;
    }
  }

  /** Reads a file, however it got its name. */
  static byte[] read(Path name) throws IOException {
    try {
      return Files.readAllBytes(name);
    } catch (IOException e) {
      if (e instanceof NoSuchFileException || !Files.isDirectory(name)) {
        throw e;
      }
      return Files.readAllBytes(name.resolve(CONTENT));
    }
  }

  /** Deletes a file if it exists, however it got its name. */
  static void delete(Path name) throws IOException {
    try {
      var found = Files.readAttributes(name, BasicFileAttributes.class, LinkOption.NOFOLLOW_LINKS);
      if (found.isDirectory()) {
        Files.deleteIfExists(name.resolve(CONTENT));
      }
      var target = found.isSymbolicLink() ? Files.readSymbolicLink(name).toString() : "";
      Files.delete(name);
      if (target.matches("\\.[^/]+\\.tmp")) {
        Files.delete(name.resolveSibling(target));
      }
    } catch (NoSuchFileException gone) {
      // Any node may delete it.
    }
  }
}
