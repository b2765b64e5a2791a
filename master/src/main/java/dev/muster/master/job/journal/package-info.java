/**
 * The entries of the job's journal, and their replay. An entry has an input, its time, and the
 * decisions it led to.
 *
 * <p>A generation is sent to agents only once its entry is durable; other entries are written
 * behind. Heartbeats are too frequent to journal, so what they changed is written as one summary
 * before the next entry; without it, a replay decides differently. The core's clock stands still
 * while it handles an event, so a replay reproduces all times exactly. A group's ranks are compared
 * by a hash. Consecutive answers of many nodes are one entry unless one of them leads to a decision
 * or draws a random number. A heartbeat between two answers splits them, to keep the order, and
 * merged answers do not count as heartbeats.
 *
 * <p>Every 10,000 entries, a snapshot of the core replaces the earlier ones. Otherwise a month of
 * checkpoints every 2 s would leave 1.2 million entries, too many for a master with 256 MB. The
 * snapshot is read from the objects by reflection ({@code ObjectGraph}), so only a version with the
 * same classes can load it. Other versions use the summary stored with it ({@code
 * JobEvent.Carried}), which suffices for a job whose processes are gone. Drills resume masters from
 * snapshots and compare every later decision.
 */
package dev.muster.master.job.journal;
