/**
 * Failure detection and health checks of nodes, as pure rules that give their reasons.
 *
 * <p>{@code NodeHealth} judges heartbeats and leases. {@code DeadHostDetector} shortens the wait
 * for a host that is down. It needs failed probes from two hosts, if there are that many, because
 * one may have lost its own network, and only from hosts that have reached this one before, because
 * a firewall may drop probes. An answered probe or a heartbeat cancels the verdict. A new master
 * immediately has those hosts of the group probed from which it has received nothing.
 *
 * <p>{@code NodeHealthChecks} tests nodes in pairs, as DLRover does. DLRover's rule, twice the
 * median of two rounds, misses slow nodes if every pair has one or half of all are slow. Here each
 * node times its own verified matmuls and is compared with the fastest quarter. A slow result is
 * retried, since the code may not have been compiled yet, and further partners show which node
 * caused a failed exchange. Two healthy nodes that fail only with each other are reported to the
 * connectivity checks, which choose the one that continues. All nodes are checked when the first
 * group's workers are ready and idle. Nodes that lost a rank or returned are checked while the
 * group trains, and a node without a rank gets none before it passes.
 *
 * <p>Checking all nodes before every group would take longer than a recovery. A slow node is not
 * excluded outright, because only step times show whether that pays.
 */
package dev.muster.master.health;
