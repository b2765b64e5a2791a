/**
 * AdamW and related optimizers, with replicated state or with moments, gradients and parameters
 * sharded as in ZeRO.
 *
 * <p>Each rule is tested against its formula in float64: after 100 steps every parameter is within
 * 1e-6, whatever is sharded, and across a restart with another number of ranks. AGD's Win variant
 * is left out, here and in the Python package: as published in DLRover, its first step divides all
 * parameters by three.
 *
 * <p>Compression shortens the wait for other ranks, but packing signs costs CPU time, and the
 * state, which is larger and differs between ranks, is copied to peers over the same network.
 */
package dev.muster.trainer.optimizer;
