package dev.muster.state.restore;

import dev.muster.state.storage.Box;
import dev.muster.state.storage.Sink;
import java.io.Closeable;
import java.io.IOException;
import java.util.List;
import java.util.Map;

/**
 * A whole state of one step, in pieces. Any thread, so that the ranks of a node can share a source.
 */
public interface StateSource extends Closeable {
  /**
   * A request to copy the overlap of a piece and a box.
   *
   * @param target of exactly {@code box}; elements outside the overlap stay unchanged
   */
  record Copy(Piece piece, Box box, Sink target) {}

  /** The last step that was applied. */
  long step();

  /** The generation that applied that step. */
  long generation();

  /** The available pieces, in the order of preference; copies of a piece are listed, too. */
  List<Piece> pieces();

  /** A sentence for each expected part that is absent, which may explain missing pieces. */
  List<String> absent();

  /**
   * Makes the copies in parallel, and verifies their bytes on the way.
   *
   * @param copies of this source's pieces
   * @param meanwhile called often; ends the copies if it throws
   * @return why pieces could not be copied, by piece; their targets may now hold anything
   * @throws IOException the source cannot be reached, and all targets may hold anything
   */
  Map<Piece, String> copy(List<Copy> copies, Runnable meanwhile) throws IOException;
}
