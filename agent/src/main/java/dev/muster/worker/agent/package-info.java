/**
 * The node agent's core: one host's workers, its lease and its part of a group. Pure; what it asks
 * for is in {@link dev.muster.worker.agent.AgentAction}, what it hears in {@link
 * dev.muster.worker.agent.AgentEvent}.
 *
 * <p>It launches workers, assigns their GPUs, reports their milestones, revokes a group when a
 * local member dies, detects hangs, and decides which snapshots go where. The remaining paragraphs
 * describe its counterpart in PyTorch ranks, in {@code python/muster} (decisions 29, 30, 31 and 36
 * in docs/internals/decisions.md).
 *
 * <p>Aborting a group: the rank shuts down gloo's sockets, recognized as non-blocking sockets with
 * timeouts, and those to the store. The script's other connections stay open, and nothing that
 * PyTorch owns is closed. If a group is still being created and waits for the lost rank, that
 * rank's connection is made in its place and closed. PyTorch names groups by a per-process counter,
 * which is reset so that survivors and new ranks agree.
 *
 * <p>Agreeing on a step: PyTorch groups have no votes, so each rank reports its step in {@code
 * left}. A rank interrupted after its update began reports none, because a second optimizer or a
 * scheduler may not have run. On several hosts, and with sharded state, ranks pass a barrier before
 * the first update of a step and report the last step for which they entered it. A survivor that
 * had not entered it proves that no rank holds that step; only if all had does the master wait for
 * the lost node's lease. If a peer dies during the barrier, the first rank of a host to pass or
 * give up decides for that host, in a locked file. Pipeline stages with equal tensor names differ
 * in their elements, so they never count as replicas.
 *
 * <p>Meshes: shards are copied and updated as plain tensors, with the same bits for element-wise
 * optimizers, because PyTorch's sharding propagation costs a new process more than creating its
 * groups does.
 *
 * <p>Snapshots go through a safetensors file, because Python's standard library lacks the CRC32C of
 * the snapshot format. An unmanaged command's snapshots are keyed by local rank, so the next
 * process there reuses them: it discards those newer than the agreed state and never overwrites
 * that one. The master chooses the state that its ranks resume from. Each agent writes its shards
 * to storage and commits the step once all are there; if two try at once, one succeeds and the
 * other finds the checkpoint.
 */
package dev.muster.worker.agent;
