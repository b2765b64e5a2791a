/**
 * Parameter offloading for a device that cannot hold the whole model: the block that is needed
 * again last is evicted. Pure.
 */
package dev.muster.trainer.device;
