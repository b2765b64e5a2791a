package dev.muster.trainer.gpt;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Communicator;
import dev.muster.collectives.ReduceOp;
import dev.muster.collectives.Stream;
import dev.muster.trainer.ShardIndex;
import java.util.HashMap;
import java.util.Map;
import org.bytedeco.javacpp.PointerScope;
import org.bytedeco.pytorch.Tensor;
import org.bytedeco.pytorch.global.torch;

/**
 * Sequence parallelism (Korthikanti et al. 2022, section 4.2): between matrix products each of the
 * ranks that share these has the vectors of some bytes only. All that happens there is done byte by
 * byte, so a rank takes rows that follow each other in the micro-batch, and nothing is transposed.
 * Tensors are {@code float32[batch, time, width]}, shares {@code [batch, time / ranks, width]}.
 */
final class SequenceParallelism implements AutoCloseable {
  private final ShardIndex share;
  private final ComputeDevice processor;
  private final Map<Long, Tensor> inputs = new HashMap<>(); // by windows of a micro-batch

  SequenceParallelism(ShardIndex share, ComputeDevice processor) {
    this.share = share;
    this.processor = processor;
  }

  /** This rank's share of what all ranks have alike. */
  Tensor own(Tensor whole) {
    return whole
        .detach()
        .reshape(share.of(), whole.size(0), -1, whole.size(2))
        .select(0, share.own());
  }

  /** The shares of all ranks. */
  Tensor gathered(Tensor own, Communicator ranks) {
    Tensor given = processor.toHost(own.detach());
    Tensor whole = torch.empty(own.size(0), own.size(1) * share.of(), own.size(2));
    ranks.allGather(buffer(given), buffer(whole), Stream.NONE).await();
    return processor.here(whole);
  }

  /**
   * The same in memory that all layers use in turn, so that none keeps its whole input. The way
   * back asks again before it reads what a graph has saved of it.
   */
  Tensor lent(Tensor own, Communicator ranks) {
    try (var _ = new PointerScope()) {
      Tensor whole = gathered(own, ranks);
      Tensor input =
          inputs.computeIfAbsent(
              own.size(0), _ -> processor.empty(whole.shape()).retainReference());
      input.variable_data().copy_(whole); // unseen by PyTorch, which refuses inputs that changed
      return input;
    }
  }

  /** This rank's share of the sum over all ranks. */
  Tensor scattered(Tensor part, Communicator ranks) {
    Tensor own = torch.empty(part.size(0), part.size(1) / share.of(), part.size(2));
    try (var _ = new PointerScope()) {
      Tensor given = processor.toHost(part.detach());
      ranks.reduceScatter(buffer(given), buffer(own), ReduceOp.SUM, Stream.NONE).await();
    }
    return processor.here(own);
  }

  /** Frees the numbers of a result of which the way back needs only shape and graph. */
  void forget(Tensor result) {
    result.set_data(processor.empty(1).expand(result.shape()));
  }

  private static Buffer buffer(Tensor tensor) {
    return Buffer.float32(Torch.memory(tensor));
  }

  @Override
  public void close() {
    inputs.values().forEach(Tensor::close);
  }
}
