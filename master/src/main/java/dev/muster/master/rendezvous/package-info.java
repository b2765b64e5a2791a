/**
 * The rendezvous rule as a pure function: when enough workers are ready to form a group, given the
 * minimum, the maximum, the last call and the timeout.
 */
package dev.muster.master.rendezvous;
