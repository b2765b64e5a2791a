package dev.muster.state.restore;

import dev.muster.state.storage.Box;
import dev.muster.state.storage.ElementType;
import java.util.List;

/** A box of a tensor that a {@link StateSource} holds, as long as the source is open. */
public interface Piece {
  /** Of the tensor, unique in the state. */
  String name();

  ElementType type();

  /** Of the whole tensor over all ranks. */
  List<Long> shape();

  Box box();

  /** Where it is, for messages. */
  String file();
}
