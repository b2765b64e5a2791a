/**
 * Ways to pass over the time in which nothing can come of what nodes do. The world of hosts and
 * groups knows none of them, only what it asks them: {@link
 * dev.muster.simulator.cluster.TimeSkipping}.
 */
package dev.muster.simulator.calm;
