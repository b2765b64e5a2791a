package dev.muster.trainer.optimizer;

/**
 * What one step has in common for all elements.
 *
 * @param scale the factor that clips the gradients
 * @param rate the learning rate
 * @param epsilon see {@link AdamW.Config}
 * @param correction1 what the first moment lacks, as it began at zero
 * @param former1 what it lacked a step before; 0 in the first
 * @param correction2 what the second moment lacks
 * @param single see {@link Penalties}
 * @param rows likewise
 */
record StepCoefficients(
    float scale,
    float rate,
    float beta1,
    float beta2,
    float epsilon,
    float correction1,
    float former1,
    float correction2,
    float single,
    float rows) {
  /**
   * Returns the coefficients of a step.
   *
   * @param step 1-based
   */
  static StepCoefficients of(float scale, double rate, AdamW.Config config, long step) {
    return new StepCoefficients(
        scale,
        (float) rate,
        (float) config.beta1(),
        (float) config.beta2(),
        (float) config.epsilon(),
        correction(config.beta1(), step),
        step == 1 ? 0 : correction(config.beta1(), step - 1),
        correction(config.beta2(), step),
        (float) config.penalties().single(),
        (float) config.penalties().rows());
  }

  /** StrictMath, because its bits must not depend on the machine. */
  private static float correction(double beta, long steps) {
    return (float) (1 / (1 - StrictMath.pow(beta, steps)));
  }
}
