/**
 * Checkpoint policy: which saved states a group can resume from ({@link CheckpointLedger}), where
 * copies of snapshots go and which failures they survive, and how often to save.
 *
 * <p>A state saved after the start step of a later generation belongs to a history that was rolled
 * back, and is never offered.
 *
 * <p>The snapshot interval is a power of two ({@link SaveInterval}), and the master names only
 * multiples of a generation's longest interval, so it needs no acknowledgements. A save costs the
 * time it blocks training, and at least 1/20 of a background copy. The interval changes when it
 * costs over a quarter more than the best. Saves may always take 1/400 of the time, because the
 * failure rate starts as a guess, and are at most 5 minutes apart. A worker that does not measure
 * its saves stays at 8 steps.
 */
package dev.muster.master.checkpoint;
