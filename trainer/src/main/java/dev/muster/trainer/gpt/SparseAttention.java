package dev.muster.trainer.gpt;

import java.util.Deque;
import org.bytedeco.javacpp.PointerScope;
import org.bytedeco.pytorch.AutoGradMode;
import org.bytedeco.pytorch.NoGradGuard;
import org.bytedeco.pytorch.Scalar;
import org.bytedeco.pytorch.Tensor;
import org.bytedeco.pytorch.TensorBase;
import org.bytedeco.pytorch.TensorOptional;
import org.bytedeco.pytorch.TensorTensorHook;
import org.bytedeco.pytorch.TensorVector;
import org.bytedeco.pytorch.global.torch;

/**
 * Causal attention of each block of bytes to some blocks only, see {@link Sparsity}. Those that are
 * left out are neither computed nor kept, so both grow with the window and not with its square.
 *
 * <p>PyTorch's graph would keep the keys and values of a block once for each block that looks at
 * it. So blocks are computed outside the graph, and once more on the way back, where this hook is
 * called twice for each attention: with the gradient of what came out, then with that of what went
 * in, in whose place it puts the right one. One hook serves all layers, as JavaCPP makes at most
 * ten of a kind.
 */
final class SparseAttention extends TensorTensorHook {
  private final Sparsity sparsity;
  private final ComputeDevice processor;
  private Deque<Seen> pass;
  private PointerScope scope; // of the pass
  private Tensor told; // gradient of what came out of the last one; null: not there yet
  private Tensor given; // to PyTorch, which has it by now

  SparseAttention(Sparsity sparsity, ComputeDevice processor) {
    this.processor = processor;
    this.sparsity = sparsity;
  }

  /**
   * What an attention needs on its way back.
   *
   * @param all queries, keys and values, one after the other
   * @param from place of the first query's byte in the window
   */
  record Seen(Tensor all, long[] asked, long[] answered, long from) {
    private Tensor queries(Tensor parts) {
      return parts.narrow(0, 0, count(asked)).view(asked);
    }

    private Tensor keys(Tensor parts) {
      return parts.narrow(0, count(asked), count(answered)).view(answered);
    }

    private Tensor values(Tensor parts) {
      return parts.narrow(0, count(asked) + count(answered), count(answered)).view(answered);
    }

    private static long count(long[] shape) {
      return shape[0] * shape[1] * shape[2] * shape[3];
    }
  }

  /** From now on, attentions are of this pass, forward or back. It has a scope of its own. */
  void turnTo(Deque<Seen> attentions) {
    pass = attentions;
    scope = PointerScope.getInnerScope();
    told = null;
  }

  /**
   * What some bytes of each window make of those that they look at.
   *
   * @param queries {@code [batch, heads, time, width of a head]}
   * @param keys the keys of whole windows, with as many heads as the queries or one for all
   * @param from place of the first query's byte in its window, where a block begins
   * @return {@code [batch, time, heads, width of a head]}
   */
  Tensor mixed(Tensor queries, Tensor keys, Tensor values, long from) {
    Tensor all =
        torch.cat(new TensorVector(queries.reshape(-1), keys.reshape(-1), values.reshape(-1)), 0);
    var seen = new Seen(all.detach(), queries.sizes().vec().get(), keys.sizes().vec().get(), from);
    Tensor out = forward(seen);
    if (all.requires_grad()) {
      out.add_(all.narrow(0, 0, 0).sum()); // of nothing: it only ties the two together
      out.register_hook(this);
      all.register_hook(this);
      pass.push(seen);
      scope.attach(seen.all);
    }
    return out;
  }

  private Tensor forward(Seen seen) {
    long[] shape = seen.asked;
    Tensor out = seen.all.new_empty(shape[0], shape[2], shape[1], shape[3]);
    try (var _ = new PointerScope();
        var _ = new NoGradGuard()) {
      Tensor queries = seen.queries(seen.all);
      Tensor keys = seen.keys(seen.all);
      Tensor values = seen.values(seen.all);
      Tensor mask = mask(seen);
      for (long at = 0; at < shape[2]; at += sparsity.block()) {
        try (var _ = new PointerScope()) {
          var sight = sight(seen.from + at);
          Tensor own = queries.narrow(2, at, sparsity.block());
          Tensor mixed = attended(own, sight.of(keys), sight.of(values), mask);
          out.narrow(1, at, sparsity.block()).copy_(mixed.transpose(1, 2));
        }
      }
    }
    return out;
  }

  /**
   * Bytes that a block looks at.
   *
   * @param first from the start of the window
   * @param near from where the others begin, up to the end of the block
   */
  private record Sight(long first, long near, long end) {
    private Tensor of(Tensor window) {
      Tensor recent = window.narrow(2, near, end - near);
      return first == 0
          ? recent
          : torch.cat(new TensorVector(window.narrow(2, 0, first), recent), 2);
    }

    private void add(Tensor window, Tensor gradient) {
      if (first > 0) {
        window.narrow(2, 0, first).add_(gradient.narrow(2, 0, first));
      }
      window.narrow(2, near, end - near).add_(gradient.narrow(2, first, end - near));
    }
  }

  private Sight sight(long at) {
    long near = Math.max(0, at - (sparsity.near() - 1L) * sparsity.block());
    long first = (long) sparsity.first() * sparsity.block();
    long end = at + sparsity.block();
    return first < near ? new Sight(first, near, end) : new Sight(0, 0, end);
  }

  /** What is added to scores: the last columns are the block's own, of which later ones are out. */
  private Tensor mask(Seen seen) {
    long most =
        Math.min(seen.answered[2], (long) (sparsity.near() + sparsity.first()) * sparsity.block());
    Tensor out =
        seen.all.new_empty(sparsity.block(), most).fill_(new Scalar(Float.NEGATIVE_INFINITY));
    return out.triu(most - sparsity.block() + 1);
  }

  private Tensor attended(Tensor queries, Tensor keys, Tensor values, Tensor mask) {
    long looked = keys.size(2);
    return processor.attention(
        queries,
        Layers.forAll(keys, queries),
        Layers.forAll(values, queries),
        new TensorOptional(mask.narrow(1, mask.size(1) - looked, looked)),
        false);
  }

  @Override
  public TensorBase call(TensorBase gradient) {
    if (told == null) {
      told = new Tensor(gradient);
      return gradient;
    }
    if (given != null) {
      given.close();
    }
    given = backward(pass.pop(), told);
    told.close();
    told = null;
    return given;
  }

  private Tensor backward(Seen seen, Tensor gradient) {
    Tensor out = torch.zeros_like(seen.all);
    try (var _ = new PointerScope()) {
      Tensor queries = seen.queries(seen.all);
      Tensor keys = seen.keys(seen.all);
      Tensor values = seen.values(seen.all);
      Tensor mask = mask(seen);
      for (long at = 0; at < seen.asked[2]; at += sparsity.block()) {
        try (var _ = new PointerScope()) {
          var sight = sight(seen.from + at);
          Tensor asked = StagePass.leaf(queries.narrow(2, at, sparsity.block()));
          Tensor looked = StagePass.leaf(sight.of(keys));
          Tensor found = StagePass.leaf(sight.of(values));
          try (var _ = new AutoGradMode(true)) {
            Tensor mixed = attended(asked, looked, found, mask);
            StagePass.through(mixed, gradient.narrow(1, at, sparsity.block()).transpose(1, 2));
          }
          seen.queries(out).narrow(2, at, sparsity.block()).copy_(asked.grad());
          sight.add(seen.keys(out), looked.grad());
          sight.add(seen.values(out), found.grad());
        }
      }
    }
    return out;
  }
}
