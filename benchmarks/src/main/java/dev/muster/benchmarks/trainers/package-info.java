/**
 * Megatron-LM and torchtitan on emulated GPUs, with Muster's snapshots and with their own
 * asynchronous checkpoints under torchrun: {@code muster bench trainers}.
 */
package dev.muster.benchmarks.trainers;
