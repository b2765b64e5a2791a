package dev.muster.trainer.device;

/**
 * What parameters and gradients need of a device's memory. Those that are used before and behind
 * all blocks stay there; blocks come and go, each with its gradients on the way back. Pure.
 *
 * @param ends bytes of the parameters that stay
 * @param block bytes of the largest block
 * @param blocks how many there are
 */
public record DeviceMemoryNeed(long ends, long block, int blocks) {
  /** Bytes with which a model can be computed. */
  public long least() {
    return 2 * ends + 2 * block;
  }

  /** Bytes with which blocks come once a step, and stay; more are of no use. */
  public long most() {
    return 2 * ends + (blocks + 1L) * block;
  }

  /**
   * Places for blocks or their gradients.
   *
   * @param bytes the device memory that may be used, {@link #least} or more
   */
  public int places(long bytes) {
    return (int) ((Math.min(bytes, most()) - 2 * ends) / block);
  }
}
