/**
 * Parameter offloading for a device that cannot hold the whole model: the block that is needed
 * again last is evicted. Pure.
 *
 * <p>The order in which blocks are used is known, so the block that is needed again last is
 * evicted. When a pass goes through all blocks and back, this moves as much as pinning the best
 * blocks would. Interleaved stages gain: with 8 blocks in 4 chunks, room for 5, 4 stages and 16
 * micro-batches, a step loads 36 blocks, and 116 with the best 3 pinned.
 *
 * <p>No GPU has run this. Tests use PyTorch's {@code meta} device, which has no values but refuses
 * most operations on tensors of two devices, as a GPU does.
 */
package dev.muster.trainer.device;
