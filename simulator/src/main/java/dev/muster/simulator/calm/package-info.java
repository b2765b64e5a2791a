/**
 * Ways to pass over the time in which nothing can come of what nodes do. The world of hosts and
 * groups knows none of them, only what it asks them: {@link
 * dev.muster.simulator.cluster.TimeSkipping}.
 *
 * <p>This is the fast-forward of docs/internals/simulator.md; a calm node is a quiescent one.
 * {@code EventByEventTime} skips nothing and is the reference; {@code FastForwardTime} skips what
 * is described below. {@code DrillRun} chooses between them. A new implementation is compared with
 * the reference by {@code ElisionTest}, and {@code ArchitectureTest} fails if {@code
 * simulator.cluster} depends on one.
 *
 * <p>Heartbeats. While a node is calm ({@code QuiescentNode}), a decorator of the production agent
 * ({@code CalmAgent}) parks its heartbeat, lease and hang timers. Before the node is disturbed, or
 * gets a command that needs a lease, the production agent and master handle its latest heartbeat
 * with the clock set back, so no state is computed twice. The cores have one port for this: the
 * master asks {@code LastHeard} when it last heard from a node, and whether the node is regular,
 * that is, always heard from in time. A regular node leaves the schedule of health checks until the
 * simulation calls it back. In production no node is regular.
 *
 * <p>Regrouping. For calm nodes the simulation keeps the commands to revoke and to form instead of
 * delivering them ({@code Following}), applies them all at once ({@code Regrouping}), and computes
 * the replies with the delay that each would have had ({@code Answers}, {@code Uplinks}). Only the
 * last reply of a kind can decide anything, so only that one is sent; the master receives the
 * others as one event. If one of those would send a message, set a timer or have any other effect,
 * the run fails. When the node is next disturbed, its production agent replays the last regrouping
 * ({@code Turn.replay}) and must give the computed replies. A node that is joining a group that has
 * already ended takes the command to end it like any other.
 *
 * <p>Hang detectors. A detector remembers 128 step durations across generations. When a group ends,
 * its pace and length tell whether it has replaced them all ({@code Durations.taughtBy}). If so,
 * the turn that leaves it is kept as a lesson and replayed before the node's next hang check. After
 * more than eight turns without a full lesson, the node is simulated in full.
 *
 * <p>One difference remains. While a checkpoint is read for longer than the start timeout, one calm
 * node reports its ranks' progress, where in a full simulation all do.
 */
package dev.muster.simulator.calm;
