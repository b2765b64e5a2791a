/**
 * Where training states lie in the simulated world when a job makes checkpoints of its own: in the
 * memory of hosts and on storage. What becomes of them is decided by the production cores alone.
 *
 * <p>Ranks of one host that save together share {@code host-copy-per-second}. With {@code
 * allocate-per-second}, memory costs more when it is first written; a worker has two buffers, so
 * its first two saves are slower. A copy between hosts fails when either end dies or is cut off.
 * Neither a save nor a read counts as a hang, however long it takes. A group that loses a member
 * while it reads a checkpoint starts reading again.
 *
 * <p>With {@code persist} and a liveness phase, a drill ends its job early: a trainer fails for
 * good or the job is stopped, and one more fault may follow within a second. A state that was
 * complete in memory must then be on storage; after an undisturbed stop, that is the very step that
 * training had reached. What cannot get there in time must stay in the hosts' memory for {@code
 * --resume}.
 */
package dev.muster.simulator.checkpoint;
