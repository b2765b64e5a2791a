package dev.muster.state.restore;

import dev.muster.state.storage.Box;
import dev.muster.state.storage.Sink;
import java.io.Closeable;
import java.io.IOException;
import java.util.List;
import java.util.Map;

/** A whole state of one step, in pieces. Any thread, so that the ranks of a node can share one. */
public interface StateSource extends Closeable {
  /**
   * What a piece has in common with a box is to be copied.
   *
   * @param target of exactly {@code box}; the rest of it stays
   */
  record Copy(Piece piece, Box box, Sink target) {}

  /** The last one applied. */
  long step();

  /** The group that had applied it. */
  long generation();

  /** What there is, in the order of preference; copies of a piece are named, too. */
  List<Piece> pieces();

  /** What was expected to be there and is not, a sentence each; explains what may be missing. */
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
