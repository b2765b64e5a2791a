package dev.muster.trainer.device;

/**
 * Bytes of parameters and gradients that went between the host's memory and a device's.
 *
 * @param there parameters, to the device
 * @param back gradients, to the host
 */
public record TransferredBytes(long there, long back) {
  public static final TransferredBytes NONE = new TransferredBytes(0, 0);

  /** Since then. */
  public TransferredBytes since(TransferredBytes earlier) {
    return new TransferredBytes(there - earlier.there, back - earlier.back);
  }
}
