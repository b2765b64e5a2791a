package dev.muster.trainer.gpt;

import java.util.Deque;
import org.bytedeco.javacpp.PointerScope;
import org.bytedeco.pytorch.Tensor;
import org.bytedeco.pytorch.TensorOptional;
import org.bytedeco.pytorch.global.torch;
import org.bytedeco.pytorch.global.torch.ScalarType;

/**
 * What the layers of a GPT do on one rank, which has all heads of attention and the whole wide
 * layer, or its share of them. No other rank is asked here, so biases of sums over ranks are added
 * apart.
 */
final class Layers implements AutoCloseable {
  private final LeafParameters parameters;
  private final ComputeDevice processor;
  private final GptConfig config;
  private final int each; // width of a head
  private final RotaryEmbedding rotation; // null: positions have vectors
  private final SparseAttention sparse; // null: each byte looks at all that are not later

  Layers(LeafParameters parameters, GptConfig config, ComputeDevice processor) {
    this.parameters = parameters;
    this.processor = processor;
    this.config = config;
    this.each = config.width() / config.heads();
    this.rotation =
        config.style().rotary() ? new RotaryEmbedding(config.context(), each, processor) : null;
    this.sparse =
        config.sparsity().any() ? new SparseAttention(config.sparsity(), processor) : null;
  }

  /**
   * Before a pass, forward or back.
   *
   * @param attentions the pass's own sparse attention records, empty at first
   */
  void turnTo(Deque<SparseAttention.Seen> attentions) {
    if (sparse != null) {
      sparse.turnTo(attentions);
    }
  }

  /** What they compute on. */
  ComputeDevice processor() {
    return processor;
  }

  /** A parameter. */
  Tensor get(String name) {
    return parameters.get(name);
  }

  Tensor norm(Tensor x, String name) {
    return processor.norm(
        x, parameters.optional(name + "weight"), parameters.optional(name + "bias"));
  }

  /** Whether the model has this parameter. */
  boolean has(String name) {
    return parameters.has(name);
  }

  /** Adds a vector, if the model has it. */
  Tensor plus(Tensor x, String name) {
    return parameters.has(name) ? x.add(get(name)) : x;
  }

  /** The matrix that turns vectors into scores of bytes. */
  Tensor scoring() {
    return get(config.style().tied() ? "embedding.weight" : "output.weight");
  }

  private Tensor linear(Tensor x, String name) {
    return linear(x, name, 0, 1, 1);
  }

  /** Some of the outputs of a matrix. On a rank its rows may have two dimensions. */
  private Tensor linear(Tensor x, String name, int from, int to, int of) {
    Tensor weight = rows(get(name + "weight").view(-1, config.width()), from, to, of);
    var bias =
        parameters.has(name + "bias")
            ? new TensorOptional(rows(get(name + "bias").view(-1), from, to, of))
            : new TensorOptional();
    return torch.linear(x, weight, bias);
  }

  private static Tensor rows(Tensor all, int from, int to, int of) {
    long each = all.size(0) / of;
    return to - from == of ? all : all.narrow(0, from * each, (to - from) * each);
  }

  /** What the heads here ask for, {@code [batch, time, heads × width of a head]}. */
  Tensor queries(Tensor x, String prefix) {
    return config.style().multiQuery()
        ? linear(x, prefix + "queries.")
        : linear(x, prefix + "attention.", 0, 1, 3);
  }

  /** Keys and values side by side, of the heads here or one for all. */
  Tensor answers(Tensor x, String prefix) {
    return config.style().multiQuery()
        ? linear(x, prefix + "answers.")
        : linear(x, prefix + "attention.", 1, 3, 3);
  }

  /** Self-attention where all bytes of the windows are here, without the last bias. */
  Tensor attention(Tensor x, String prefix) {
    if (sparse == null) {
      return whole(x, prefix);
    }
    // It has keys and values of its own: those that they were made of need not stay for the pass.
    var pass = PointerScope.getInnerScope();
    try (var _ = new PointerScope()) {
      Tensor out = whole(x, prefix);
      pass.attach(out);
      return out;
    }
  }

  private Tensor whole(Tensor x, String prefix) {
    if (config.style().multiQuery()) {
      return mixed(queries(x, prefix), answers(x, prefix), 0, prefix);
    }
    Tensor all = linear(x, prefix + "attention.");
    long own = all.size(2) / 3;
    return mixed(all.narrow(2, 0, own), all.narrow(2, own, 2 * own), 0, prefix);
  }

  /**
   * What some bytes of each window make of all that are not later, without the last bias.
   *
   * @param answers the keys and values of the whole window
   * @param from place of the first query's byte in it
   */
  Tensor mixed(Tensor queries, Tensor answers, long from, String prefix) {
    long side = answers.size(2) / 2;
    Tensor asked = heads(queries);
    Tensor keys = heads(answers.narrow(2, 0, side));
    if (rotation != null) {
      asked = rotation.turned(asked, from);
      keys = rotation.turned(keys, 0);
    }
    Tensor values = heads(answers.narrow(2, side, side));
    Tensor mixed =
        sparse == null ? dense(asked, keys, values, from) : sparse.mixed(asked, keys, values, from);
    Tensor joined = mixed.reshape(queries.size(0), queries.size(1), queries.size(2));
    return torch.linear(joined, get(prefix + "projection.weight"));
  }

  /** Returns {@code [batch, time, heads, each]}. */
  private Tensor dense(Tensor asked, Tensor keys, Tensor values, long from) {
    boolean cut = asked.size(2) < keys.size(2);
    return processor
        .attention(
            asked,
            forAll(keys, asked),
            forAll(values, asked),
            cut ? new TensorOptional(earlier(asked.size(2), from)) : new TensorOptional(),
            !cut)
        .transpose(1, 2);
  }

  /** {@code [batch, time, heads × each]} to {@code [batch, heads, time, each]}. */
  private Tensor heads(Tensor x) {
    return x.view(x.size(0), x.size(1), x.size(2) / each, each).transpose(1, 2);
  }

  /** The one head of keys or values for each head that asks. */
  static Tensor forAll(Tensor x, Tensor asked) {
    return x.size(1) == asked.size(1)
        ? x
        : x.expand(x.size(0), asked.size(1), x.size(2), x.size(3));
  }

  /** Which bytes of a window each of some looks at. */
  private Tensor earlier(long time, long from) {
    return processor.here(torch.ones(time, config.context()).tril(from).to(ScalarType.Bool));
  }

  /** The wide layer, without the last bias. */
  Tensor wide(Tensor x, String prefix) {
    return torch.linear(active(linear(x, prefix + "expand.")), get(prefix + "contract.weight"));
  }

  private Tensor active(Tensor wide) {
    if (!config.style().gated()) {
      return torch.gelu(wide);
    }
    long side = wide.dim() - 1;
    long half = wide.size(side) / 2;
    return torch.silu(wide.narrow(side, 0, half)).mul(wide.narrow(side, half, half));
  }

  /**
   * What an expert makes of some bytes.
   *
   * @param expert the index among the experts that this process holds
   */
  Tensor expert(Tensor x, String prefix, int expert) {
    Tensor expand = get(prefix + "experts.expand.weight").select(0, expert);
    Tensor contract = get(prefix + "experts.contract.weight").select(0, expert);
    return torch.linear(active(torch.linear(x, expand.reshape(-1, config.width()))), contract);
  }

  @Override
  public void close() {
    if (sparse != null) {
      sparse.close();
    }
  }
}
