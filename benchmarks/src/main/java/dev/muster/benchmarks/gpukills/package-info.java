/** Kills of a PyTorch script's ranks on emulated GPUs, at random moments of training. */
package dev.muster.benchmarks.gpukills;
