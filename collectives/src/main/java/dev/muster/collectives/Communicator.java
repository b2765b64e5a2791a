package dev.muster.collectives;

import dev.muster.collectives.sub.SubCommunicator;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.Optional;

/**
 * Live handle of one rank to one group; serves exactly one generation and dies with it.
 *
 * <p>Every rank of the group calls the same collectives with the same sizes and types in the same
 * order. The reduction order is the rank order, so results have the same bits on every rank and on
 * every run with the same world size. Calls that differ throw {@link CollectiveMismatchException}
 * on every rank, and revoke the group.
 *
 * <p>On the CPU a collective with {@link Stream#NONE} runs inside its call: what it throws comes
 * from the call, and the returned {@link Work} is complete. With {@link Stream#OWN} it runs beside
 * the caller, and {@link Work#await} throws. Calls keep the order in which they were made. One that
 * returns normally has correct data, also if the group is revoked meanwhile.
 *
 * <p>Called by one thread at a time (the step thread); only {@link #abort} may be called from any
 * thread. Every waiting call throws {@link GroupRevokedException} within microseconds to a
 * millisecond of a revoke, from here or from outside.
 */
public interface Communicator extends AutoCloseable {
  /** Name of the group within the layout, for example {@code dp}. */
  String group();

  long generation();

  int rank();

  int worldSize();

  /**
   * Memory in the shared region, zeroed, 64-byte aligned, valid until {@link #close}; collectives
   * on it move no extra copy.
   *
   * @throws IllegalStateException the region is full; the message says size, used and how to
   *     enlarge it
   */
  MemorySegment allocate(long bytes);

  /**
   * Allocates memory of the CPU like {@link #allocate}, for gradients. If the group is {@link
   * #onDevice on GPUs}, an all-reduce of this whole segment in place goes through them.
   */
  default MemorySegment allocateBucket(long bytes) {
    return allocate(bytes);
  }

  /**
   * Starts an operation.
   *
   * @throws IllegalArgumentException the buffers do not fit; nobody is disturbed
   */
  Work run(Operation operation, Stream stream);

  /**
   * Agreement that {@code step} is committed (ULFM: agree). Within a host it is uniform: every
   * survivor returns normally or every survivor throws, also when ranks die meanwhile. Between
   * hosts one case is left: a host that has voted for the step and loses another one before it
   * knows that host's vote is in doubt. Its ranks throw, while others may have returned. Steps must
   * grow within a communicator.
   *
   * @throws GroupRevokedException the step is not committed on any rank (definite), unless the
   *     reason says that it is in doubt; then other hosts may have committed it, and the next group
   *     goes on from what its members hold
   */
  void agree(long step);

  /**
   * Last step {@link #agree} committed in this generation, or the start step given at construction.
   */
  long committedStep();

  /** For parts of a step that ranks take as they have room; empty where ranks share no memory. */
  default Optional<SharedCounter> counter() {
    return Optional.empty();
  }

  /**
   * The same group for tensors on GPUs; empty where the job asks for none, or one of its members
   * has none. Closed with this one.
   */
  default Optional<DeviceCommunicator> onDevice() {
    return Optional.empty();
  }

  /**
   * The group of this rank along some axes of the layout that the job names: the ranks which differ
   * from it along these only, in the order of their places. With {@code --mesh dp,tp=2}, {@code
   * sub("tp")} are the two that share one copy of the model.
   *
   * @throws IllegalArgumentException the layout has no such axis
   * @throws IllegalStateException the job names no layout
   */
  default Communicator sub(String... axes) {
    throw new IllegalStateException(
        "this group has no layout; name one, as by --mesh dp,tp=2, or say which ranks: sub(List)");
  }

  /**
   * A group of some of these ranks, over the same memory and connections. Nobody waits until all
   * have made it; its members call the same operations in the same order, as in any group. It ends
   * with this one, which alone commits steps.
   *
   * @param ranks of this group, among them this one; its place in the list is its rank there
   */
  default Communicator sub(List<Integer> ranks) {
    return new SubCommunicator(this, ranks);
  }

  /** Revokes the group for all ranks. Idempotent; any thread. */
  void abort(String reason);

  /** Releases this rank's handle and memory; other ranks are not disturbed. */
  @Override
  void close();

  /** {@link Operation.AllReduce} in place. */
  default Work allReduce(Buffer buffer, ReduceOp op, Stream stream) {
    return run(new Operation.AllReduce(buffer, buffer, op), stream);
  }

  /** {@link Operation.AllReduce} in place, of a sum, waited for. */
  default void allReduce(Buffer buffer) {
    allReduce(buffer, ReduceOp.SUM, Stream.NONE).await();
  }

  /** {@link Operation.ReduceScatter}. */
  default Work reduceScatter(Buffer input, Buffer output, ReduceOp op, Stream stream) {
    return run(new Operation.ReduceScatter(input, output, op), stream);
  }

  /** {@link Operation.AllGather}. */
  default Work allGather(Buffer input, Buffer output, Stream stream) {
    return run(new Operation.AllGather(input, output), stream);
  }

  /** {@link Operation.Broadcast}. */
  default Work broadcast(Buffer buffer, int root, Stream stream) {
    return run(new Operation.Broadcast(buffer, root), stream);
  }

  /** {@link Operation.Broadcast}, waited for. */
  default void broadcast(Buffer buffer, int root) {
    broadcast(buffer, root, Stream.NONE).await();
  }

  /** {@link Operation.AllToAll}. */
  default Work allToAll(Buffer input, Buffer output, Stream stream) {
    return run(new Operation.AllToAll(input, output), stream);
  }

  /** {@link Operation.Barrier}. */
  default Work barrier() {
    return run(new Operation.Barrier(), Stream.NONE);
  }
}
