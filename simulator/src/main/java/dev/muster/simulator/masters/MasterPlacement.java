package dev.muster.simulator.masters;

/**
 * How many masters a cluster has, and where.
 *
 * @param masters that keep one log; 0: one with a journal of its own
 * @param onNodes each lives on the host of a node: the first on that of the first
 */
public record MasterPlacement(int masters, boolean onNodes) {}
