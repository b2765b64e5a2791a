package dev.muster.worker.host;

import dev.muster.state.restore.StateSource;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Opens a saved state once for all ranks that read it at the same time. The table of contents of a
 * large state takes tens of megabytes, and a snapshot has room for a limited number of readers. Any
 * thread.
 */
final class SharedSources {
  private final Map<Object, Shared> open = new ConcurrentHashMap<>();

  /** Opens the state. */
  interface Opener {
    StateSource open() throws IOException;
  }

  /** Reads from the open state. */
  interface Reader {
    void read(StateSource source) throws IOException;
  }

  private static final class Shared {
    private int readers; // guarded by the map
    private StateSource source; // null before it is open

    synchronized StateSource get(Opener opener) throws IOException {
      if (source == null) {
        source = opener.open();
      }
      return source;
    }

    synchronized void close() throws IOException {
      if (source != null) {
        source.close();
      }
    }
  }

  /**
   * Reads a state; its last reader closes it.
   *
   * @param key equal only if the opener would find the same state
   */
  void read(Object key, Opener opener, Reader reader) throws IOException {
    var shared =
        open.compute(
            key,
            (_, found) -> {
              var joined = found == null ? new Shared() : found;
              joined.readers++;
              return joined;
            });
    try {
      reader.read(shared.get(opener));
    } finally {
      if (open.compute(key, (_, left) -> --left.readers == 0 ? null : left) == null) {
        shared.close();
      }
    }
  }
}
