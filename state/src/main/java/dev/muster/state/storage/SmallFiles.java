package dev.muster.state.storage;

import java.io.IOException;
import java.util.List;
import java.util.Optional;

/**
 * Small files beside the checkpoints, through which the nodes of a run find each other. They are in
 * a hidden folder that listings of checkpoints ignore. A path is relative to that folder, with
 * slashes. A reader sees a whole file or none. Any thread, and any number of processes and hosts.
 * {@link java.nio.file.AccessDeniedException} means that trying again will not help.
 */
public interface SmallFiles {
  /** The name of the hidden folder. */
  String FOLDER = ".muster";

  /** The key with which a user accesses an object store on every host. */
  record Credential(String id, String secret) {
    @Override
    public String toString() {
      return "Credential[hidden]";
    }
  }

  /** Returns the credential in use, unless there is none or it is temporary. */
  default Optional<Credential> lastingCredential() throws IOException {
    return Optional.empty();
  }

  /**
   * Checks that the storage refuses to create a file twice, and leaves nothing behind. The first
   * {@link #create} does this too. An implementation whose storage always refuses needs no check.
   *
   * @throws IOException the storage does not refuse, and the message names an alternative; or the
   *     storage is unusable
   */
  default void requireFencing() throws IOException {}

  /**
   * Writes a file unless it exists. If several processes try at once, one succeeds. Such a file may
   * be deleted, but not replaced.
   *
   * @return whether this call wrote it
   * @throws IOException indefinite: the file may have been written
   */
  boolean create(String path, byte[] content) throws IOException;

  /** Writes a file, replacing it if it exists. */
  void write(String path, byte[] content) throws IOException;

  /** Returns the content of a file, or nothing if there is no such file. */
  Optional<byte[]> read(String path) throws IOException;

  /** Returns the sorted names of the files and folders in a folder, which need not exist. */
  List<String> list(String folder) throws IOException;

  /** Deletes a file if it exists. */
  void delete(String path) throws IOException;
}
