package dev.muster.trainer.gpt;

import dev.muster.trainer.device.BlockResidency.Use;
import dev.muster.trainer.device.TransferredBytes;
import java.util.List;

/** Parameters and gradients where a part of a model computes. Step thread only. */
interface Operands extends AutoCloseable {
  /** The same ones for life; those of a block are there between {@link #take} and the next one. */
  LeafParameters leaves();

  /** A new group. */
  void joined();

  /** The host's parameters are others now. */
  void changed();

  /** Before passes through blocks in this order. */
  void begin(List<Use> order);

  /** Before each pass through a block, forward or back. */
  void take(int block);

  /** After each backward pass through a block: the host gets its gradients. */
  void complete(int block);

  /** After backward passes: the host gets the other gradients. */
  void end();

  /** So far. */
  TransferredBytes moved();

  @Override
  void close();
}
