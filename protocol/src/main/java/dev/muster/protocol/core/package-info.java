/**
 * The boundary between decisions and I/O. A {@link Core} is a deterministic state machine that
 * receives events and acts only through {@link Effects}, so production, the simulator and unit
 * tests run the same code.
 */
package dev.muster.protocol.core;
