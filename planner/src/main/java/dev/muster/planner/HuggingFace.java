package dev.muster.planner;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.muster.protocol.job.NearestKey;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/**
 * Models as Hugging Face's {@code config.json} describes them. Families call the same thing by many
 * names.
 */
public final class HuggingFace {
  private static final List<String> LAYERS =
      List.of("num_hidden_layers", "n_layer", "n_layers", "num_layers", "encoder_layers");
  private static final List<String> DECODER_LAYERS =
      List.of("num_decoder_layers", "decoder_layers");
  private static final List<String> HIDDEN = List.of("hidden_size", "n_embd", "d_model");
  private static final List<String> HEADS =
      List.of("num_attention_heads", "n_head", "n_heads", "num_heads", "encoder_attention_heads");
  private static final List<String> KEY_HEADS = List.of("num_key_value_heads", "num_kv_heads");
  private static final List<String> HEAD_WIDTH = List.of("head_dim", "d_kv");
  private static final List<String> FEED_FORWARD =
      List.of("intermediate_size", "n_inner", "d_ff", "ffn_dim", "encoder_ffn_dim");
  private static final List<String> OF_EXPERT = List.of("moe_intermediate_size");
  private static final List<String> SEQUENCE =
      List.of("max_position_embeddings", "n_positions", "n_ctx", "max_seq_len");
  private static final List<String> EXPERTS =
      List.of("num_local_experts", "num_experts", "n_routed_experts");
  private static final List<String> ACTIVE =
      List.of("num_experts_per_tok", "num_experts_per_token", "num_selected_experts");

  /** Their feed-forward blocks have two matrices, whatever the activation is called. */
  private static final Set<String> PLAIN =
      Set.of("gpt2", "bert", "roberta", "opt", "gpt_neox", "vit", "t5", "switch_transformers");

  /** A typing error in these would go unnoticed, as each has a default. */
  private static final List<List<String>> OPTIONAL =
      List.of(
          KEY_HEADS,
          HEAD_WIDTH,
          FEED_FORWARD,
          OF_EXPERT,
          SEQUENCE,
          EXPERTS,
          ACTIVE,
          List.of("tie_word_embeddings"),
          List.of("rms_norm_eps"));

  private static final int SIZE_MAX = 1 << 24;

  private HuggingFace() {}

  /**
   * Reads one.
   *
   * @param name for tables
   * @throws IllegalArgumentException it is no JSON, or lacks something; says what
   */
  public static TransformerSpec model(String name, String json) {
    JsonNode all;
    try {
      all = new ObjectMapper().readTree(json);
    } catch (JsonProcessingException e) {
      throw new IllegalArgumentException(name + " is not valid JSON: " + e.getOriginalMessage());
    }
    var config = all.hasNonNull("text_config") ? all.get("text_config") : all;
    if (config.path("depths").isArray()) {
      return pyramid(name, config);
    }
    OPTIONAL.forEach(keys -> refuseMisspelt(name, config, keys));
    int hidden = needed(name, config, HIDDEN);
    int heads = needed(name, config, HEADS);
    if (hidden % heads != 0 && or(config, HEAD_WIDTH, 0) == 0) {
      throw new IllegalArgumentException(
          "%s: a width of %d does not divide into %d heads; correct one of them, or add head_dim"
              .formatted(name, hidden, heads));
    }
    int layers = needed(name, config, LAYERS);
    int decoder =
        or(config, DECODER_LAYERS, config.path("is_encoder_decoder").asBoolean() ? layers : 0);
    boolean pictures = !config.has("vocab_size") && config.has("patch_size");
    boolean gated = gated(config);
    int experts = experts(config, layers + decoder);
    return new TransformerSpec(
        name,
        layers + decoder,
        hidden,
        heads,
        or(config, HEAD_WIDTH, hidden / heads),
        or(config, KEY_HEADS, config.path("multi_query").asBoolean() ? 1 : heads),
        or(config, experts > 1 ? OF_EXPERT : FEED_FORWARD, or(config, FEED_FORWARD, 4 * hidden)),
        gated,
        pictures ? kinds(config) : needed(name, config, List.of("vocab_size")),
        pictures
            ? 1 + (int) Math.pow(patches(name, config), 2) // and one that stands for all
            : or(config, SEQUENCE, 2048),
        config.path("tie_word_embeddings").asBoolean(!gated),
        experts,
        or(config, ACTIVE, 1),
        decoder);
  }

  /** In the mean: some models have them in every second layer. */
  private static int experts(JsonNode config, int layers) {
    int all = or(config, EXPERTS, 1);
    int with =
        config.path("num_sparse_encoder_layers").asInt()
            + config.path("num_sparse_decoder_layers").asInt();
    return with == 0 ? all : (int) Math.round((with * (double) all + layers - with) / layers);
  }

  private static boolean gated(JsonNode config) {
    boolean named = config.path("feed_forward_proj").asText("").startsWith("gated");
    boolean plain = PLAIN.contains(config.path("model_type").asText(""));
    return named || !plain && config.has("rms_norm_eps");
  }

  private static TransformerSpec pyramid(String name, JsonNode config) {
    var layers = new ArrayList<Integer>();
    config.get("depths").forEach(stage -> layers.add(stage.asInt()));
    int width = needed(name, config, List.of("embed_dim"));
    return new HierarchicalVisionModel(width, layers, patches(name, config), kinds(config))
        .card(name);
  }

  private static int patches(String name, JsonNode config) {
    int side = needed(name, config, List.of("image_size"));
    return side / needed(name, config, List.of("patch_size"));
  }

  private static int kinds(JsonNode config) {
    int named = config.path("id2label").size();
    return named > 0 ? named : or(config, List.of("num_labels"), 1000);
  }

  private static int needed(String name, JsonNode config, List<String> keys) {
    int value = or(config, keys, 0);
    if (value == 0) {
      refuseMisspelt(name, config, keys);
      throw new IllegalArgumentException("%s lacks %s".formatted(name, String.join(" or ", keys)));
    }
    return value;
  }

  private static int or(JsonNode config, List<String> keys, int otherwise) {
    return keys.stream()
        .filter(config::hasNonNull)
        .map(key -> size(key, config.get(key)))
        .findFirst()
        .orElse(otherwise);
  }

  private static int size(String key, JsonNode value) {
    double size = value.isBoolean() ? -1 : value.asDouble(-1);
    if (size < 0 || size > SIZE_MAX || size != Math.rint(size)) {
      throw new IllegalArgumentException(
          "%s of the model must be a whole number up to %d: %s".formatted(key, SIZE_MAX, value));
    }
    return (int) size;
  }

  private static void refuseMisspelt(String name, JsonNode config, List<String> keys) {
    if (keys.stream().anyMatch(config::has)) {
      return;
    }
    for (var property : config.properties()) {
      for (var key : keys) {
        if (NearestKey.misspelt(property.getKey(), key)) {
          throw new IllegalArgumentException(
              "%s has %s: did you mean %s?".formatted(name, property.getKey(), key));
        }
      }
    }
  }
}
