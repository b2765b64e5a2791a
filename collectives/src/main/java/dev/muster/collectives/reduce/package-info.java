/** Reduction kernels for each element type, scalar and with the Vector API. */
package dev.muster.collectives.reduce;
