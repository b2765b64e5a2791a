package dev.muster.state.transfer;

import java.io.IOException;

/** Moves one block, on any thread, and blocks until it has arrived. */
public interface Transfer {
  /**
   * Moves the block from its beginning.
   *
   * @throws TransientException the transfer is run again after a pause
   */
  void run() throws IOException;
}
