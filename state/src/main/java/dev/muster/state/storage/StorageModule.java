package dev.muster.state.storage;

import java.io.IOException;
import java.net.URI;

/** Makes storages of one kind; found by {@link java.util.ServiceLoader}. Any thread. */
public interface StorageModule {
  /** Of the URIs that it understands, such as {@code s3}. */
  String scheme();

  /**
   * Asks nobody: whether the place exists shows when it is used.
   *
   * @throws IOException definite: this URI names no place; says what is wrong with it
   */
  CheckpointStorage open(URI place) throws IOException;

  /**
   * Opens the small files of a place, without asking a server.
   *
   * @throws IOException definite: this URI names no place, or the module has no small files
   */
  default SmallFiles smallFiles(URI place) throws IOException {
    throw new IOException(
        "the nodes of a named run cannot meet in this kind of storage: place="
            + place
            + "; use a shared folder or s3://");
  }
}
