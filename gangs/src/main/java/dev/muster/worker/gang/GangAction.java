package dev.muster.worker.gang;

import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Effects;
import java.util.Optional;

/** What the cores of this package ask of their shells. */
public sealed interface GangAction extends Effects.Action {
  /** Sends a message: first in, first out per pair. */
  record Tell(PeerId to, GangMessage message) implements GangAction {}

  /**
   * Gets memory, code and inputs for a gang, beside whatever the devices do; {@link
   * GangMessage.Ready} when they are there.
   */
  record Prepare(GangCommand order) implements GangAction {}

  /**
   * Puts a gang's part behind all that the device has to do already; {@link GangMessage.Ended} when
   * it is computed.
   *
   * @param device the device's index on this host
   */
  record Start(GangCommand order, int device) implements GangAction {}

  /** Forgets a gang, or wakes its devices when they compute it. */
  record Cancel(GangCommand order) implements GangAction {}

  /**
   * Tells the user that a program is over.
   *
   * @param failure why it ended early; empty: all is computed
   */
  record Over(long number, Optional<String> failure) implements GangAction {}
}
