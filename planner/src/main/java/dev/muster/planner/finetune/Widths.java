package dev.muster.planner.finetune;

import dev.muster.planner.Recipe.Format;

/**
 * The bytes of a number at each place in a model.
 *
 * @param compute bytes per element of matmul operands
 * @param stream bytes per element of the embeddings, the norms and the residual stream
 * @param trained bytes per trained weight or gradient; PEFT keeps adapters in 32 bits
 * @param autocast whether each matmul casts its own operands; FSDP and DeepSpeed cast the weights
 *     beforehand instead
 */
record Widths(int compute, int stream, int trained, boolean autocast) {
  static Widths of(Method method, Execution execution) {
    var precision = method.recipe().precision();
    int compute = precision == Format.FP32 ? 4 : 2;
    boolean autocast = method.mixed() && execution.zero() == 0;
    // PEFT's prepare_model_for_kbit_training casts whatever is not quantized to 32 bits.
    boolean wide = autocast && (method.full() || method.quantized());
    int trained = method.full() && precision == Format.BF16 ? 2 : 4;
    return new Widths(compute, wide ? 4 : compute, trained, autocast);
  }
}
