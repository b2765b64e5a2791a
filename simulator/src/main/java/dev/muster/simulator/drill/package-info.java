/**
 * Failure drills: a cluster, a job and its faults from a file, played with one seed or many.
 *
 * <p>Buggify points are drawn by time and place, not by count. Bare cores and actors,
 * fast-forwarded and fully simulated heartbeats, and a master and the replay of its journal
 * therefore all take the same paths ({@code HostKindTest}, {@code ElisionTest}, {@code
 * BuggifyTest}). Four of five random drills draw them. A random drill may end its job on purpose
 * when hangs of different processes mark a step as poisoned.
 */
package dev.muster.simulator.drill;
