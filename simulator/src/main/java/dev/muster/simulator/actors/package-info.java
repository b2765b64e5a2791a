/**
 * The same world on real actors: the production shells, mailboxes, timers and supervision of Pekko
 * in virtual time, by configuration only.
 *
 * <p>There is one actor per process and incarnation. All dispatchers append to one queue, which is
 * drained on the simulation thread after each event. The master's journal is kept only in drills
 * that kill the master.
 */
package dev.muster.simulator.actors;
