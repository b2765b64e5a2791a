/**
 * What must hold whatever a drill does: first nothing unsafe happens, then training goes on.
 *
 * <p>A violation that affects many workers is reported five times and then only counted. {@code
 * MutationTest} measures what these invariants notice: one of its seeds stands for four drills,
 * with and without checkpoints and buggify points, because these expose some bugs and hide others.
 * A planted bug that no invariant notices calls for a new invariant, unless another safeguard masks
 * it.
 */
package dev.muster.simulator.check;
