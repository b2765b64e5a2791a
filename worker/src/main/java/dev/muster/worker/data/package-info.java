/**
 * Data order and its audit: the sampler, the sample log, the check that each sample was used
 * exactly once, and the positions in named datasets ({@code Positions}), which are a tensor of the
 * training state.
 */
package dev.muster.worker.data;
