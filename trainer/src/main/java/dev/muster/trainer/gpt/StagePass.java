package dev.muster.trainer.gpt;

import dev.muster.collectives.Buffer;
import dev.muster.collectives.ReduceOp;
import dev.muster.collectives.Stream;
import dev.muster.trainer.ParallelGroups;
import dev.muster.trainer.RankCoordinates;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import org.bytedeco.javacpp.PointerScope;
import org.bytedeco.pytorch.BoolOptional;
import org.bytedeco.pytorch.Scalar;
import org.bytedeco.pytorch.ScalarOptional;
import org.bytedeco.pytorch.ScalarTypeOptional;
import org.bytedeco.pytorch.Tensor;
import org.bytedeco.pytorch.TensorArrayRefOptional;
import org.bytedeco.pytorch.TensorOptional;
import org.bytedeco.pytorch.global.torch;
import org.bytedeco.pytorch.global.torch.ScalarType;

/**
 * One micro-batch on its way through the layers of a stage, and back.
 *
 * <p>PyTorch's graph is cut wherever ranks talk: each piece begins with a leaf, and the way back
 * takes the gradient of a leaf, sums it over the ranks where the pieces before it were the same on
 * all of them, and goes on from there. So no function with a backward of its own is needed.
 */
final class StagePass implements AutoCloseable {
  private final GptConfig config;
  private final Layers layers;
  private final SequenceParallelism sequence;
  private final Operands operands;
  private final ComputeDevice processor;
  private final RankCoordinates seat;
  private final ParallelGroups groups;
  private final Batch batch;
  private final int time; // bytes that it computes of each window
  private final double scale;
  private final PointerScope scope = new PointerScope();
  private final Deque<UnaryOperator<Tensor>> back = new ArrayDeque<>();
  private final Deque<SparseAttention.Seen> attentions = new ArrayDeque<>();

  /**
   * Begins the pass.
   *
   * @param layers over {@code operands}
   * @param batch the data of this micro-batch alone, in use until the pass is closed
   * @param scale factor of each byte's loss; 0: the batch does not count
   */
  StagePass(
      GptConfig config,
      Layers layers,
      SequenceParallelism sequence,
      Operands operands,
      RankCoordinates seat,
      ParallelGroups groups,
      Batch batch,
      double scale) {
    this.config = config;
    this.layers = layers;
    this.sequence = sequence;
    this.operands = operands;
    this.processor = layers.processor();
    this.seat = seat;
    this.groups = groups;
    this.batch = batch;
    this.scale = scale;
    this.time = config.context() / seat.window().of();
    layers.turnTo(attentions);
  }

  /** Bytes to vectors, {@code float32[batch, time, width]}. */
  Tensor embedded() {
    Tensor whole = vectors();
    if (!seat.sequence().cut()) {
      return whole;
    }
    back.push(gradient -> sequence.gathered(gradient, groups.matrix()));
    return sequence.own(whole);
  }

  private Tensor vectors() {
    var here = new Here(batch.inputs());
    Tensor found =
        processor.rows(layers.get("embedding.weight"), here.index).mul(here.own.unsqueeze(2));
    Tensor whole = summed(found);
    if (config.style().rotary()) {
      back.push(gradient -> last(found, gradient));
      return whole;
    }
    long from = (long) seat.window().own() * time;
    Tensor out = whole.add(layers.get("position.weight").narrow(0, from, time));
    back.push(gradient -> {
      through(out, gradient);
      return last(found, gradient);
    });
    return out;
  }

  private static Tensor last(Tensor piece, Tensor gradient) {
    through(piece, gradient);
    return null;
  }

  /** One transformer block. */
  Tensor block(Tensor x, int index) {
    var prefix = Block.prefix(index);
    operands.take(index);
    back.push(gradient -> {
      operands.complete(index);
      return gradient;
    });
    Tensor out = config.style().parallel() ? together(x, prefix) : inTurn(x, prefix);
    back.push(gradient -> {
      operands.take(index);
      return gradient;
    });
    return out;
  }

  private Tensor inTurn(Tensor x, String prefix) {
    Tensor attended =
        branch(x, prefix + "norm1.", in -> attention(in, prefix), prefix + "projection.bias");
    return branch(attended, prefix + "norm2.", in -> wide(in, prefix), prefix + "contract.bias");
  }

  /** One sum over the ranks each way, in place of two. */
  private Tensor together(Tensor x, String prefix) {
    return branch(
        x,
        prefix + "norm1.",
        in -> attention(in, prefix).and(wide(in, prefix)),
        prefix + "projection.bias",
        prefix + "contract.bias");
  }

  /**
   * What a rank knows of the gradient of a tensor that all ranks of a matrix have.
   *
   * @param part to be summed over them
   * @param common what all of them know alike; null: nothing
   */
  record Origin(Tensor part, Tensor common) {
    private Origin and(Origin other) {
      return new Origin(part.add(other.part), common == null ? other.common : other.plus(common));
    }

    private Tensor plus(Tensor x) {
      return common == null ? x : x.add(common);
    }

    private Origin shaped(long... sizes) {
      return new Origin(part.reshape(sizes), common == null ? null : common.reshape(sizes));
    }
  }

  /**
   * What a rank works out of one tensor.
   *
   * @param back from the gradient of it to that of the tensor
   */
  private record Piece(Tensor out, Function<Tensor, Origin> back) {
    /** The sum of two that are worked out of the same tensor. */
    Piece and(Piece other) {
      return new Piece(
          out.detach().add(other.out.detach()),
          gradient -> back.apply(gradient).and(other.back.apply(gradient)));
    }
  }

  /** Without a cut between the two. */
  private static Piece piece(Tensor x, UnaryOperator<Tensor> operations) {
    Tensor entered = leaf(x);
    Tensor out = operations.apply(entered);
    return new Piece(
        out,
        gradient -> {
          through(out, gradient);
          return new Origin(entered.grad(), null);
        });
  }

  /**
   * Adds to the stream what the ranks work out together.
   *
   * @param share computes this rank's contribution; its input and output have the full width
   * @param biases that are added once
   */
  private Tensor branch(Tensor x, String norm, Function<Tensor, Piece> share, String... biases) {
    if (seat.sequence().cut()) {
      return branchOfOwnBytes(x, norm, share, biases);
    }
    Tensor in = leaf(x);
    Tensor normed = layers.norm(in, norm);
    Piece part = share.apply(normed);
    Tensor sum = in.add(summed(part.out));
    for (var bias : biases) {
      sum = layers.plus(sum, bias);
    }
    Tensor out = sum;
    back.push(gradient -> {
      through(out, gradient);
      var origin = part.back.apply(gradient);
      through(normed, origin.plus(summed(origin.part)));
      return in.grad();
    });
    return out;
  }

  /**
   * The same where each rank has some bytes of the stream: it gathers, and gets a share of sums.
   */
  private Tensor branchOfOwnBytes(
      Tensor x, String norm, Function<Tensor, Piece> share, String... biases) {
    var ranks = groups.matrix();
    var common = new Common();
    Tensor in = leaf(x);
    Tensor normed =
        processor.norm(in, common.optional(norm + "weight"), common.optional(norm + "bias"));
    Piece part = share.apply(sequence.lent(normed, ranks));
    Tensor out = in.add(sequence.scattered(part.out, ranks));
    sequence.forget(part.out);
    for (var bias : biases) {
      if (layers.has(bias)) {
        out.add_(common.get(bias));
      }
    }
    back.push(gradient -> {
      try (var _ = new PointerScope()) {
        through(out, gradient);
        sequence.lent(normed, ranks);
        var origin = part.back.apply(sequence.gathered(gradient, ranks));
        Tensor own = sequence.scattered(origin.part, ranks);
        sequence.forget(origin.part);
        through(normed, origin.common == null ? own : own.add(sequence.own(origin.common)));
        common.complete();
      }
      return in.grad();
    });
    return out;
  }

  /** Parameters that all ranks of a matrix have whole, and that each uses for its own bytes. */
  private final class Common {
    private final Map<String, Tensor> used = new LinkedHashMap<>();

    Tensor get(String name) {
      return used.computeIfAbsent(name, _ -> leaf(layers.get(name)));
    }

    TensorOptional optional(String name) {
      return layers.has(name) ? new TensorOptional(get(name)) : new TensorOptional();
    }

    /** Each gets the gradient of the bytes of all ranks. */
    void complete() {
      used.forEach((name, own) -> through(layers.get(name), summed(own.grad())));
    }
  }

  private Piece attention(Tensor x, String prefix) {
    boolean common = config.style().multiQuery() && seat.parts() > 1;
    if (!seat.window().cut() && !common) {
      return piece(x, in -> layers.attention(in, prefix));
    }
    Tensor asking = leaf(x);
    Tensor answering = common ? leaf(x) : asking;
    Tensor queries = layers.queries(asking, prefix);
    Tensor answers = layers.answers(answering, prefix);
    Tensor asked = leaf(queries);
    Tensor answered = leaf(seat.window().cut() ? wholeWindow(answers) : answers);
    Tensor out = layers.mixed(asked, answered, (long) seat.window().own() * time, prefix);
    return new Piece(
        out,
        gradient -> {
          through(out, gradient);
          through(queries, asked.grad());
          Tensor own = seat.window().cut() ? ownBytes(answered.grad()) : answered.grad();
          through(answers, common ? summed(own) : own);
          return new Origin(asking.grad(), common ? answering.grad() : null);
        });
  }

  /** From the bytes of each rank to those of all, {@code [batch, time, n]}. */
  private Tensor wholeWindow(Tensor part) {
    Tensor own = processor.toHost(part.detach());
    int ranks = seat.window().of();
    Tensor all = torch.empty(ranks, batch.samples(), time, own.size(2));
    groups
        .window()
        .allGather(
            Buffer.float32(Torch.memory(own)), Buffer.float32(Torch.memory(all)), Stream.NONE)
        .await();
    return processor.here(
        all.transpose(0, 1).reshape(batch.samples(), (long) ranks * time, own.size(2)));
  }

  /** Gradients of all bytes, summed over the ranks, of which each gets that of its own. */
  private Tensor ownBytes(Tensor gradient) {
    int ranks = seat.window().of();
    Tensor all =
        processor.toHost(
            gradient.view(batch.samples(), ranks, time, gradient.size(2)).transpose(0, 1));
    Tensor own = torch.empty(batch.samples(), time, gradient.size(2));
    groups
        .window()
        .reduceScatter(
            Buffer.float32(Torch.memory(all)),
            Buffer.float32(Torch.memory(own)),
            ReduceOp.SUM,
            Stream.NONE)
        .await();
    return processor.here(own);
  }

  private Piece wide(Tensor x, String prefix) {
    return config.experts().any() ? experts(x, prefix) : piece(x, in -> layers.wide(in, prefix));
  }

  private Piece experts(Tensor x, String prefix) {
    long width = config.width();
    var pass =
        new ExpertPass(
            config, layers, prefix, x.reshape(-1, width), groups.experts(), this::summed);
    return new Piece(
        pass.out().view(batch.samples(), time, width),
        gradient ->
            pass.backward(gradient.reshape(-1, width), scale).shaped(batch.samples(), time, width));
  }

  /**
   * Each rank has the scores of its own bytes only; three sums make one loss of them.
   *
   * @return nats of all bytes × scale
   */
  double loss(Tensor x) {
    if (!seat.sequence().cut()) {
      return lossOfAllBytes(x);
    }
    back.push(sequence::own);
    return lossOfAllBytes(sequence.gathered(x, groups.matrix()));
  }

  private double lossOfAllBytes(Tensor x) {
    Tensor in = leaf(x);
    Tensor normed = layers.norm(in, "norm.");
    Tensor entered = leaf(normed);
    long bytes = GptConfig.BYTES / seat.parts();
    Tensor scores = torch.linear(entered, layers.scoring()).view(-1, bytes);
    Tensor fixed = scores.detach();
    Tensor shifted = fixed.sub(reduced(fixed.amax(new long[] {1}, true), ReduceOp.MAX));
    var here = new Here(batch.targets());
    Tensor index = here.index.unsqueeze(1);
    Tensor own = here.own.unsqueeze(1);
    Tensor wanted = summed(shifted.gather(1, index).mul(own));
    Tensor powers = shifted.exp();
    Tensor sums = summed(powers.sum(new long[] {1}, true, new ScalarTypeOptional()));
    Tensor surplus =
        powers
            .div(sums)
            .scatter_add_(1, index, own.mul(new Scalar(-1f)))
            .mul(new Scalar((float) scale));
    back.push(_ -> {
      through(scores, surplus);
      through(normed, summed(entered.grad()));
      return in.grad();
    });
    return processor.toHost(sums.log().sub(wanted).sum()).item_float() * scale;
  }

  /**
   * Maps {@code int64} byte values to indices in this rank's vocabulary shard, with a mask of those
   * that it holds.
   */
  private final class Here {
    private final Tensor index;
    private final Tensor own; // 1 or 0

    private Here(Tensor given) {
      Tensor bytes = processor.here(given);
      long each = GptConfig.BYTES / seat.parts();
      Tensor place = bytes.sub(new Scalar(seat.matrix().own() * each));
      this.own =
          place
              .ge(new Scalar(0L))
              .to(ScalarType.Float)
              .mul(place.lt(new Scalar(each)).to(ScalarType.Float));
      this.index =
          place.clamp(new ScalarOptional(new Scalar(0L)), new ScalarOptional(new Scalar(each - 1)));
    }
  }

  /**
   * The way back through all pieces.
   *
   * @param gradient the gradient of the stage's output; null: the stage ended with the loss
   * @return gradient of what the stage was given; null: it began with bytes
   */
  Tensor backward(Tensor gradient) {
    layers.turnTo(attentions);
    Tensor next = gradient;
    while (!back.isEmpty()) {
      next = back.pop().apply(next);
    }
    return next;
  }

  static Tensor leaf(Tensor x) {
    return x.detach().requires_grad_(true);
  }

  static void through(Tensor piece, Tensor gradient) {
    piece.backward(gradient, new BoolOptional(), false, new TensorArrayRefOptional());
  }

  private Tensor summed(Tensor part) {
    return reduced(part, ReduceOp.SUM);
  }

  /** All-reduces {@code part}, possibly in place: the caller no longer needs its values. */
  private Tensor reduced(Tensor part, ReduceOp op) {
    if (seat.parts() == 1) {
      return part.detach().contiguous();
    }
    Tensor whole = processor.toHost(part.detach());
    groups.matrix().allReduce(Buffer.float32(Torch.memory(whole)), op, Stream.NONE).await();
    return processor.here(whole);
  }

  /** Lets go of all tensors of the pass. */
  @Override
  public void close() {
    scope.close();
  }
}
