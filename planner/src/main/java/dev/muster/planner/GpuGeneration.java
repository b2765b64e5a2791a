package dev.muster.planner;

/**
 * The shares of the data sheet's peak that kernels sustain. Newer GPUs reach less of it, because
 * their power limit lowers the clock.
 *
 * <p>The constants are fitted on the tables that {@code muster bench plan --published} marks so.
 */
public enum GpuGeneration {
  /** Fitted on A100s, and used for all GPUs below 500 TFLOP/s. FP8 and cuDNN are estimates. */
  AMPERE(0.83, 1.6, 0.325, 0.58),

  /** Fitted on H100s. */
  HOPPER(0.69, 1.9, 0.177, 0.55),

  /** Fitted on B200s and GB200s; PyTorch's attention is taken from the H100. */
  BLACKWELL(0.62, 1.88, 0.177, 0.43);

  /** Share of the peak rate reached in large 16-bit matrix products. */
  final double matrix;

  /** How many times as fast these are in FP8. */
  final double fp8;

  private final double flashAttention;
  private final double cudnnAttention;

  GpuGeneration(double matrix, double fp8, double flashAttention, double cudnnAttention) {
    this.matrix = matrix;
    this.fp8 = fp8;
    this.flashAttention = flashAttention;
    this.cudnnAttention = cudnnAttention;
  }

  /** Returns the share that attention over long sequences reaches, in the scores it computes. */
  double attention(Framework framework) {
    return framework == Framework.MEGATRON ? cudnnAttention : flashAttention;
  }
}
