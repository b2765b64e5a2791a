package dev.muster.planner;

import static dev.muster.planner.LinearLayer.Role.ATTENTION;

import java.util.List;

/** Counts attention of all kinds, and the blocks that replace attention in hybrid models. */
final class TokenMixers {
  private final ModelConfig config;
  private final ModelFamily family;
  private final ParameterTally tally;
  private final long hidden;
  private int attentionBlocks;

  TokenMixers(ModelConfig config, ParameterTally tally) {
    this.config = config;
    this.family = config.family();
    this.tally = tally;
    this.hidden = config.size("hidden_size");
  }

  int attentionBlocks() {
    return attentionBlocks;
  }

  /** A model without attention is cut by channels, so any small divisor of its width will do. */
  int heads() {
    return family.trait("attention-in").equals("none")
        ? (int) Math.min(8, Long.lowestOneBit(hidden))
        : config.size("num_attention_heads");
  }

  int keyHeads() {
    return switch (family.trait("attention")) {
      case "plain", "latent" -> heads();
      case "multi-query" ->
          config.flag("new_decoder_architecture")
              ? config.sizeOr("num_key_value_heads", heads())
              : config.flag("multi_query") ? 1 : heads();
      default -> config.sizeOr("num_key_value_heads", heads());
    };
  }

  int headWidth() {
    if (latent()) {
      return config.size("qk_nope_head_dim") + config.size("qk_rope_head_dim");
    }
    int given = family.trait("attention-in").equals("none") ? 0 : config.sizeOr("head_dim", 0);
    if (given == 0 && hidden % heads() != 0 && !family.is("uneven-heads")) {
      throw new IllegalArgumentException(
          "%s: a width of %d does not divide into %d heads; correct one of them, or add head_dim"
              .formatted(config.name(), hidden, heads()));
    }
    return given == 0 ? (int) hidden / heads() : given;
  }

  int valueWidth() {
    return latent() ? config.sizeOr("v_head_dim", (int) hidden / heads()) : headWidth();
  }

  private boolean latent() {
    return family.trait("attention").equals("latent");
  }

  /** Adds the mixer that the family has in this layer. */
  void addLayer(int layer) {
    boolean attends = attends(layer);
    if (attends) {
      addAttention();
    }
    if (!attends || family.trait("attention-in").equals("both")) {
      addRecurrent();
    }
  }

  private boolean attends(int layer) {
    var scheme = family.trait("attention-in");
    if (scheme.matches("all|both|none")) {
      return !scheme.equals("none");
    }
    var type = config.ofLayer("layer_types", layer);
    if (!type.isEmpty()) {
      return type.endsWith("attention") && !type.equals("linear_attention");
    }
    return switch (scheme) {
      case "interval" -> (layer + 1) % config.size("full_attention_interval") == 0;
      case "from-one" ->
          config.value("full_attn_layers").isArray()
              ? config.numbers("full_attn_layers").contains(layer + 1)
              : layer > 0 && layer % 4 == 0;
      case "periodic" ->
          layer % config.size("attn_layer_period") == config.sizeOr("attn_layer_offset", 0);
      case "listed", "listed-or-all" ->
          config.value("attn_layer_indices").isArray()
              ? config.numbers("attn_layer_indices").contains(layer)
              : scheme.equals("listed-or-all");
      default -> false;
    };
  }

  void addAttention() {
    if (latent()) {
      addLatentAttention();
    } else {
      addAttention(headWidth(), keyHeads(), keyHeads());
    }
  }

  /** Adds attention with projections for so many heads of keys and of values, which may be none. */
  void addAttention(long width, int keys, int values) {
    attentionBlocks++;
    boolean bias = config.flag("attention_bias");
    boolean inputBias = bias || config.flag("qkv_bias");
    int gate = family.trait("attention").equals("gated") ? 2 : 1;
    tally.linear("q_proj", ATTENTION, hidden, gate * width * heads(), inputBias);
    if (keys > 0) {
      tally.linear("k_proj", ATTENTION, hidden, width * keys, inputBias);
    }
    if (values > 0) {
      tally.linear("v_proj", ATTENTION, hidden, width * values, inputBias);
    }
    tally.linear("o_proj", ATTENTION, width * heads(), hidden, bias);
    var norm = family.trait("qk-norm");
    tally.other(width, norm.equals("head") ? 2 : norm.equals("all") ? heads() + keys : 0);
  }

  private void addLatentAttention() {
    attentionBlocks++;
    long heads = heads();
    int queryRank = config.sizeOr("q_lora_rank", 0);
    if (queryRank == 0) {
      tally.linear("q_proj", ATTENTION, hidden, heads * headWidth(), false);
    } else {
      tally.linear("q_a_proj", ATTENTION, hidden, queryRank, false);
      tally.linear("q_b_proj", ATTENTION, queryRank, heads * headWidth(), false);
    }
    int rank = config.size("kv_lora_rank");
    int rotated = config.size("qk_rope_head_dim");
    tally.linear("kv_a_proj_with_mqa", ATTENTION, hidden, rank + rotated, false);
    tally.linear(
        "kv_b_proj", ATTENTION, rank, heads * (headWidth() - rotated + valueWidth()), false);
    tally.linear("o_proj", ATTENTION, heads * valueWidth(), hidden, false);
    tally.other(queryRank + rank);
    if (family.uses("index_n_heads")
        && !config.ofLayer("indexer_types", attentionBlocks - 1).equals("shared")) {
      long indexHeads = config.size("index_n_heads");
      int width = config.size("index_head_dim");
      tally.other(queryRank, indexHeads, width);
      tally.other(hidden, width + indexHeads);
    }
  }

  void addRecurrent() {
    switch (family.trait("mixer")) {
      case "mamba" -> addMamba();
      case "mamba2" -> addMamba2();
      case "delta" -> addGatedDeltaNet();
      case "kimi-delta" -> addKimiDeltaAttention();
      case "convolution" -> {
        addProjections(3 * hidden, hidden);
        tally.other(hidden, config.size("conv_L_cache"));
      }
      default -> { // RWKV, with the receptance of its feed-forward block and five mixing vectors
        long inner = config.sizeOr("attention_hidden_size", (int) hidden);
        addProjections(3 * inner + hidden, inner);
        tally.other(5 * hidden + 2 * inner);
      }
    }
  }

  private void addProjections(long in, long out) {
    tally.linear("in_proj", ATTENTION, hidden, in, false);
    tally.linear("out_proj", ATTENTION, out, hidden, false);
  }

  private long expanded() {
    return (long) (hidden * config.factor("mamba_expand", 2));
  }

  private void addMamba() {
    long inner = expanded();
    if (family
        .trait("stack")
        .equals("mixers")) { // Falcon Mamba's file has an expand that is not used.
      inner = config.sizeOr("intermediate_size", Math.toIntExact(inner));
    }
    int state = config.size("mamba_d_state");
    int rank = config.sizeOr("mamba_dt_rank", (int) Math.ceilDiv(hidden, 16));
    addProjections(2 * inner, inner);
    tally.linear("x_proj", ATTENTION, inner, rank + 2L * state, false);
    tally.linear("dt_proj", ATTENTION, rank, inner, true);
    tally.other(inner, config.size("mamba_d_conv") + state + 2); // and the convolution's bias, D
  }

  private void addMamba2() {
    long heads = config.size("mamba_n_heads");
    long inner = family.uses("mamba_head_dim") ? heads * config.size("mamba_head_dim") : expanded();
    if (family.uses("mamba_d_ssm")) {
      inner = config.sizeOr("mamba_d_ssm", Math.toIntExact(inner));
    }
    long convolved = inner + 2L * config.size("mamba_n_groups") * config.size("mamba_d_state");
    addProjections(inner + convolved + heads, inner);
    tally.other(convolved, config.size("mamba_d_conv") + 1);
    tally.other(inner + 3 * heads);
  }

  /** The forget gate and the output gate each pass through the width of one head. */
  private void addKimiDeltaAttention() {
    long heads = config.size("linear_num_heads");
    long width = config.size("linear_head_dim");
    for (var name : List.of("q_proj", "k_proj", "v_proj")) {
      tally.linear(name, ATTENTION, hidden, heads * width, false);
    }
    tally.linear("o_proj", ATTENTION, heads * width, hidden, false);
    tally.linear("b_proj", ATTENTION, hidden, heads, false);
    for (var gate : List.of("f", "g")) {
      tally.linear(gate + "_a_proj", ATTENTION, hidden, width, false);
      tally.linear(gate + "_b_proj", ATTENTION, width, heads * width, false);
    }
    tally.other(heads * width, 3L * config.size("linear_conv_kernel_dim") + 1);
    tally.other(heads + width);
  }

  private void addGatedDeltaNet() {
    long keys = (long) config.size("linear_num_key_heads") * config.size("linear_key_head_dim");
    long heads = config.size("linear_num_value_heads");
    long width = config.size("linear_value_head_dim");
    addProjections(2 * (keys + heads * width + heads), heads * width);
    tally.other(2 * keys + heads * width, config.size("linear_conv_kernel_dim"));
    tally.other(2 * heads + width);
  }
}
