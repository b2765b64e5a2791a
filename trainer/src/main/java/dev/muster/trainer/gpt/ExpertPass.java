package dev.muster.trainer.gpt;

import static java.lang.foreign.ValueLayout.JAVA_LONG;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.Communicator;
import dev.muster.collectives.DType;
import dev.muster.collectives.Operation;
import dev.muster.collectives.Stream;
import java.lang.foreign.Arena;
import java.util.Arrays;
import java.util.function.UnaryOperator;
import org.bytedeco.pytorch.Scalar;
import org.bytedeco.pytorch.Tensor;
import org.bytedeco.pytorch.TensorVector;
import org.bytedeco.pytorch.global.torch;

/**
 * One pass through the experts of a block, of which each rank has some: bytes go to the ranks that
 * have their experts, and what these make of them comes back; gradients go the same ways. PyTorch's
 * graph is cut at each of them, see {@link StagePass}.
 */
final class ExpertPass {
  private final Layers layers;
  private final ComputeDevice processor;
  private final String prefix;
  private final Communicator ranks;
  private final UnaryOperator<Tensor> summed;
  private final ExpertGate gate;
  private final Tensor asking; // the bytes, as the gate sees them
  private final Tensor entered; // likewise, as the experts do
  private final Tensor weights;
  private final Tensor sent;
  private final Tensor received;
  private final Tensor made;
  private final Tensor returned;
  private final Tensor out;
  private final long[] given; // elements to each rank
  private final long[] taken; // elements from each rank
  private final long[][] arrived; // bytes, by rank and expert

  /**
   * Forward.
   *
   * @param x {@code float32[bytes, width]}, the same on all ranks that share each matrix
   * @param ranks that share the experts
   * @param summed over the ranks that share each matrix
   */
  ExpertPass(
      GptConfig config,
      Layers layers,
      String prefix,
      Tensor x,
      Communicator ranks,
      UnaryOperator<Tensor> summed) {
    this.layers = layers;
    this.prefix = prefix;
    this.ranks = ranks;
    this.summed = summed;
    this.asking = StagePass.leaf(x);
    this.entered = StagePass.leaf(x);
    this.processor = layers.processor();
    this.gate = new ExpertGate(config, processor, asking, layers.get(prefix + "gate.weight"));
    this.weights = StagePass.leaf(gate.weights);
    this.arrived = arrivals(gate.counts());
    this.given = new long[ranks.worldSize()];
    this.taken = new long[ranks.worldSize()];
    int each = gate.counts().length / given.length;
    for (int rank = 0; rank < given.length; rank++) {
      var counts = Arrays.stream(gate.counts(), rank * each, (rank + 1) * each);
      given[rank] = counts.sum() * x.size(1);
      taken[rank] = Arrays.stream(arrived[rank]).sum() * x.size(1);
    }
    Tensor bytes = gate.bytes(gate.routes);
    this.sent = processor.rows(entered, bytes);
    this.received = StagePass.leaf(moved(sent, given, taken));
    this.made = received.size(0) == 0 ? received : made();
    this.returned = StagePass.leaf(moved(made, taken, given));
    this.out =
        processor.scattered(x.size(0), bytes, returned.mul(gate.weights(weights, gate.routes)));
  }

  /** What this rank knows of {@code float32[bytes, width]}: to be summed over those of a matrix. */
  Tensor out() {
    return out;
  }

  /**
   * The way back.
   *
   * @param scale factor of each byte's loss
   */
  StagePass.Origin backward(Tensor gradient, double scale) {
    StagePass.through(out, gradient);
    Tensor ofMade = moved(returned.grad(), given, taken);
    if (received.size(0) > 0) {
      StagePass.through(made, ofMade);
    }
    Tensor ofReceived = received.size(0) > 0 ? received.grad() : received;
    StagePass.through(sent, moved(ofReceived, taken, given));
    Tensor word = summed.apply(weights.grad());
    Tensor crowding = gate.crowding.mul(new Scalar((float) scale));
    gate.weights.mul(word).sum().add(crowding).backward();
    return new StagePass.Origin(entered.grad(), asking.grad());
  }

  /** Bytes that come from each rank for each expert here. */
  private long[][] arrivals(long[] counts) {
    int each = counts.length / ranks.worldSize();
    var arrivals = new long[ranks.worldSize()][each];
    try (var arena = Arena.ofConfined()) {
      var told = arena.allocateFrom(JAVA_LONG, counts);
      var heard = arena.allocate(JAVA_LONG, counts.length);
      ranks
          .allToAll(new Buffer(told, DType.INT64), new Buffer(heard, DType.INT64), Stream.NONE)
          .await();
      for (int i = 0; i < counts.length; i++) {
        arrivals[i / each][i % each] = heard.getAtIndex(JAVA_LONG, i);
      }
    }
    return arrivals;
  }

  /** What arrives is sorted by rank, then by expert; so is what comes of it. */
  private Tensor made() {
    int experts = arrived[0].length;
    var parts = new TensorVector();
    long[] origins = new long[(int) received.size(0)];
    int done = 0;
    for (int expert = 0; expert < experts; expert++) {
      int from = done;
      long start = 0;
      for (long[] ofRank : arrived) {
        long first = start + Arrays.stream(ofRank, 0, expert).sum();
        for (long at = 0; at < ofRank[expert]; at++) {
          origins[done++] = first + at;
        }
        start += Arrays.stream(ofRank).sum();
      }
      if (done > from) {
        Tensor own = ExpertGate.index(processor, Arrays.copyOfRange(origins, from, done));
        parts.push_back(layers.expert(processor.rows(received, own), prefix, expert));
      }
    }
    long[] places = new long[done];
    for (int i = 0; i < done; i++) {
      places[(int) origins[i]] = i;
    }
    return processor.rows(torch.cat(parts, 0), ExpertGate.index(processor, places));
  }

  private Tensor moved(Tensor rows, long[] gives, long[] takes) {
    if (ranks.worldSize() == 1) {
      return rows.detach().contiguous();
    }
    Tensor from = processor.toHost(rows.detach());
    Tensor to = torch.empty(Arrays.stream(takes).sum() / rows.size(1), rows.size(1));
    ranks
        .run(
            new Operation.AllToAllUneven(
                Buffer.float32(Torch.memory(from)), gives, Buffer.float32(Torch.memory(to)), takes),
            Stream.NONE)
        .await();
    return processor.here(to);
  }
}
