/**
 * Deterministic simulation: {@link World} runs the production cores on one thread, in virtual time,
 * from one seed. See docs/internals/simulator.md.
 */
package dev.muster.simulator;
