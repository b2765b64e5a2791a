/**
 * Gradient compression for slow networks: a mean that sends little more than one bit per element,
 * with error feedback into the next step.
 */
package dev.muster.collectives.compress;
