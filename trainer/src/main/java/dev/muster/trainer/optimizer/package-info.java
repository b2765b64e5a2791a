/**
 * AdamW and related optimizers, with replicated state or with moments, gradients and parameters
 * sharded as in ZeRO.
 */
package dev.muster.trainer.optimizer;
