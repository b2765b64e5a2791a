/**
 * The journal of a run: a {@link SharedLog} that its one, three or five masters keep with
 * MicroRaft. The formats on disk and on the wire are Muster's own, and messages use the agent link
 * with the run's certificates.
 *
 * <p>An entry is committed once a majority has it on disk. The Raft leader runs the job's core, so
 * no second election can disagree. A new leader takes over the agents as a restarted master does:
 * the group keeps training, and commands and reports are repeated once a node has reconnected.
 *
 * <p>Split brain: a deposed leader must not renew leases. A leader therefore sends nothing unless a
 * majority has just confirmed it, and those members follow no other leader for 1.2 s. A restarted
 * member does not vote for as long. A leader that was only paused sends its waiting commands once
 * it is confirmed again. A new leader waits for the old leases to expire, as after a restart.
 *
 * <p>Overloaded hosts: time in which a master got no CPU does not count as silence of the other
 * masters ({@code ScaledClock}). A leader steps down only after three times the silence that
 * followers allow, since with one host lost, one busy follower would otherwise depose it.
 *
 * <p>Failover time: {@code ElectionTieBreak} avoids split votes, {@code LogBacktracking} finds the
 * end of a follower's log in a few round trips, and {@code master.wiring.StandbyWarmUp} replays the
 * journal on followers to warm up their JVMs.
 *
 * <p>Join tokens are a note in the log, not a journal entry, because every member needs them and
 * the job's core does not. A member that has lost contact with its leader admits no host.
 *
 * <p>Each member's folder has a random id, and all members must meet once before the first entry. A
 * member that lost its disk could vote twice, so it counts as a new member: the leader gives it the
 * old member's place and the whole log.
 */
package dev.muster.raft;
