/**
 * Coordinates checkpoints on storage, copies of snapshots at peers, and the save before a job ends.
 *
 * <p>Storage and peers are written in rounds ({@code Rounds}): the master names a future step,
 * every node sends its shards of it, and the next round starts when this one has ended. A node
 * keeps a copy of its own shard with those of its peers. Agents fetch copies, so workers in other
 * languages need no transport. A snapshot that is being read is never overwritten: the save takes a
 * third buffer, and without room for one, sharded ranks agree by an all-reduce to save together or
 * not at all.
 *
 * <p>A state that cannot be read ends the group, counts as no worker's failure, and is not offered
 * again. The next choice is another holder's memory, then storage, then an earlier step; if none
 * loads, the run stops. A restarted master lists the storage before it forms a group, because the
 * last commit may be missing from the journal.
 *
 * <p>When a job stops, each rank reports the newest step it has begun and begins no other. No step
 * commits unless all have begun it, so all ranks halt after the lowest of these. Each host saves
 * every shard, or one copy of a replicated state; a trainer that throws between updates saves
 * first. {@code Salvage} then writes the newest complete step to storage, retrying with other
 * holders and older steps. A stop has {@code muster.job.stop-within} for this, a failure five
 * minutes. Stop requests within 2 s count as one, because {@code timeout} and Slurm signal many
 * processes; a later one ends the run immediately. A rank that alone received a signal is ended
 * after 3 s. {@code --resume} cancels an earlier stop.
 */
package dev.muster.master.job.saving;
