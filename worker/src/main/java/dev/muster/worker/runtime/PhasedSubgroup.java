package dev.muster.worker.runtime;

import dev.muster.collectives.Communicator;
import dev.muster.protocol.local.ControlPage;

/**
 * Some ranks of the group, as trainers see them; they may close it, though nothing ends by that.
 */
final class PhasedSubgroup extends PhasedCommunicator {
  PhasedSubgroup(Communicator inner, ControlPage page) {
    super(inner, page);
  }

  @Override
  public void close() {
    inner.close();
  }
}
