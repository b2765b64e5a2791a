package dev.muster.worker.gang.threads;

import java.io.Serializable;

/**
 * What the stages of a program compute. Serializable, so that it can travel to the {@link
 * Hosts#PROCESSES processes} that compute it; threads get it as it is.
 */
@FunctionalInterface
public interface StageWork extends Serializable {
  /**
   * Computes one device's part of a stage, on the thread of that device.
   *
   * @return what later stages get from it; may be null
   * @throws Exception the program ends, and its client is told why
   */
  Object compute(Shard shard) throws Exception;
}
