/**
 * Network partitions between nodes that all reach the master: which pairs cannot connect, and the
 * largest set of hosts that all can.
 *
 * <p>A connection that works in one direction only counts as broken. The largest set is the one
 * with room for the most ranks; among equal sets, the one with the most members of the last group.
 * A set that has the newest step in memory is preferred to one that does not. For an unmanaged
 * command, the hosts test their connections before its ranks start.
 */
package dev.muster.master.reach;
