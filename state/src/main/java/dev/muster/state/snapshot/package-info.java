/**
 * One rank's state in shared memory: written by the worker, outliving it, read by whoever restores
 * or copies it on. Two buffers take turns, so that one complete snapshot is there at any instant; a
 * third is taken when a reader is in the way, so that no save waits for one.
 *
 * <p>Reading order: {@link dev.muster.state.snapshot.SnapshotFile} (the bytes), {@link
 * dev.muster.state.snapshot.SnapshotWriter}, {@link dev.muster.state.snapshot.SnapshotReader}.
 * Knows no actors and no master.
 */
package dev.muster.state.snapshot;
