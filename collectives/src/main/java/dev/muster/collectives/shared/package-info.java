/**
 * Groups of processes on one host, over memory-mapped files: collectives, point-to-point messages,
 * the flight recorder, and the agreement that commits a step. {@code ControlFile} has the layout of
 * the decision word.
 *
 * <p>Every generation maps new files, so a stale process cannot write into a newer group. For
 * models of a few MiB, the page faults cost about a millisecond.
 *
 * <p>A waiting rank spins, yields, then sleeps on a futex. A word records which ranks sleep, so a
 * waker makes a system call only when one does. A waker may die first, so a sleeper also checks
 * every 10 ms. Parking repeatedly for 20 to 250 µs was half as fast, and neither shorter time
 * slices nor compiler threads of lower priority changed the tail latency. During the first 3,000
 * rounds of {@code ./muster bench abort}, JIT compilation delays a woken rank by 1 to 4 ms; {@code
 * --first-rounds} reports those rounds separately.
 */
package dev.muster.collectives.shared;
