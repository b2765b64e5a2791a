/** Start-up time and memory of Muster, compared with torchrun. */
package dev.muster.benchmarks.start;
