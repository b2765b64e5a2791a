package dev.muster.raft;

import java.io.IOException;
import java.util.Map;

/**
 * Named records on a disk. What was changed since the last flush is there wholly or not at all
 * after the next one, however it ends. One thread.
 */
public interface Records extends AutoCloseable {
  /** Null: there is none. */
  byte[] get(String name) throws IOException;

  /** Replaces it. */
  void put(String name, byte[] record) throws IOException;

  /** If it is there. */
  void remove(String name) throws IOException;

  /** Returns the records whose names begin with the prefix, in order. */
  Map<String, byte[]> below(String prefix) throws IOException;

  /** Returns once the disk has all changes. */
  void flush() throws IOException;

  /** Returns whether a write has failed, so that the contents of the disk are unknown. */
  boolean failed();

  @Override
  void close();
}
