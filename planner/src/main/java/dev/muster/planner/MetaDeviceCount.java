package dev.muster.planner;

import com.fasterxml.jackson.databind.JsonNode;
import dev.muster.planner.HuggingFace.NotUnderstood;
import dev.muster.planner.HuggingFace.Reading;
import dev.muster.planner.LinearLayer.Role;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Joins Muster's own count of a config.json with the count of transformers on PyTorch's meta
 * device. The count of transformers wins, because it describes the model that a script will build.
 */
public final class MetaDeviceCount {
  private static final double TOLERANCE = 0.01;

  private final String name;
  private final JsonNode answer;

  private MetaDeviceCount(String name, JsonNode answer) {
    this.name = name;
    this.answer = answer;
  }

  /**
   * Reads a config.json.
   *
   * @param transformers gives the answer of {@code muster/measure/meta_device.py}; it is not asked
   *     about a file that is plainly wrong
   * @throws IllegalArgumentException neither Muster nor transformers can count the model
   */
  public static Reading read(String name, String json, Supplier<String> transformers) {
    Reading own;
    try {
      own = HuggingFace.read(name, json);
    } catch (NotUnderstood e) {
      return of(name, transformers).alone(e, HuggingFace.parse(name, json));
    }
    boolean named = HuggingFace.parse(name, json).hasNonNull("model_type");
    return named ? of(name, transformers).with(own) : own;
  }

  private static MetaDeviceCount of(String name, Supplier<String> transformers) {
    return new MetaDeviceCount(name, HuggingFace.parse("transformers' answer", transformers.get()));
  }

  private long parameters() {
    return answer.path("parameters").asLong();
  }

  private int recurrentLayers() {
    return answer.path("recurrentLayers").asInt();
  }

  private String source() {
    return ("transformers " + answer.path("version").asText("")).strip();
  }

  private String counted() {
    return String.format(
        Locale.ROOT,
        "%s counts %,d parameters in %s",
        source(),
        parameters(),
        answer.path("class").asText());
  }

  private Optional<String> failure() {
    return answer.has("error")
        ? Optional.of(source() + " cannot count it: " + answer.get("error").asText())
        : Optional.empty();
  }

  private Reading alone(NotUnderstood own, JsonNode json) {
    if (parameters() == 0) {
      throw new IllegalArgumentException(
          ("%s; %s. If it is built like a known family such as llama, plan a copy with that"
                  + " model_type")
              .formatted(
                  own.getMessage(),
                  failure()
                      .orElse(
                          "to count it, install transformers or set PYTHON_EXEC to an interpreter"
                              + " that has it")));
    }
    var notes = new ArrayList<String>();
    notes.add(counted());
    notes.add(
        "Muster does not know this family: time and activations follow from its matrices alone");
    if (recurrentLayers() > 0) {
      notes.add(HuggingFace.SCAN_NOTE);
    }
    notes.addAll(HuggingFace.omissions(json));
    return new Reading(fromMatrices(), notes);
  }

  private Reading with(Reading own) {
    var notes = new ArrayList<>(own.notes());
    var model = own.model();
    if (parameters() == 0) {
      failure().ifPresent(why -> notes.addFirst("Muster counted it by itself, because " + why));
      return new Reading(model, notes);
    }
    notes.addFirst(counted());
    if (Math.abs((double) model.parameters() / parameters() - 1) > TOLERANCE) {
      notes.add(
          1,
          String.format(
              Locale.ROOT,
              "the plan uses that count, though the sizes in the file give %,d",
              model.parameters()));
      return new Reading(fromMatrices(), notes);
    }
    var parts = model.composition().orElseThrow();
    return new Reading(
        model.with(
            new Composition(
                parts.family(),
                parameters(),
                parts.embedding(),
                parts.linears(),
                parts.expertLayers(),
                parts.attentionLayers(),
                parts.valueWidth())),
        notes);
  }

  /** Returns the first of these sizes that the model's config has, or 0. */
  private int size(String... keys) {
    for (var key : keys) {
      if (answer.path("sizes").path(key).asInt() > 0) {
        return answer.path("sizes").path(key).asInt();
      }
    }
    return 0;
  }

  private int needed(String what, int size) {
    if (size < 1) {
      throw new IllegalArgumentException(
          "%s: %s, but Muster cannot plan it without %s".formatted(name, counted(), what));
    }
    return size;
  }

  private TransformerSpec fromMatrices() {
    int hidden = needed("one width of its layers", size("hidden_size", "d_model"));
    int decoder = size("num_decoder_layers", "decoder_layers");
    final int layers = needed("repeated layers", size("num_hidden_layers", "num_layers")) + decoder;
    int heads = Math.max(1, size("num_attention_heads"));
    final int keyHeads = size("num_key_value_heads");
    int headWidth = size("qk_head_dim", "head_dim");
    headWidth = headWidth > 0 ? headWidth : Math.max(1, hidden / heads);
    boolean routed = answer.path("matrices").valueStream().anyMatch(m -> role(m) == Role.EXPERT);
    int experts =
        routed
            ? needed(
                "its number of experts",
                size("num_local_experts", "num_experts", "n_routed_experts", "moe_num_experts"))
            : 1;
    int active =
        routed
            ? needed(
                "its experts per token",
                size(
                    "num_experts_per_tok",
                    "num_experts_per_token",
                    "top_k_experts",
                    "moe_topk",
                    "moe_k"))
            : 1;
    var linears = linears(experts, active);
    needed("linear layers", linears.size());
    var role = routed ? Role.EXPERT : Role.FEED_FORWARD;
    int width = size(routed ? "moe_intermediate_size" : "intermediate_size", "intermediate_size");
    width = width > 0 ? width : 4 * hidden;
    boolean gated =
        linears.stream().anyMatch(l -> l.role() == role && l.name().matches("gate.*|w3|wi_1"));
    long routers =
        linears.stream().filter(l -> l.role() == Role.ROUTER).mapToLong(LinearLayer::count).sum();
    int side = size("image_size") / Math.max(1, size("patch_size"));
    int sequence = size("max_position_embeddings", "n_positions", "max_seq_len");
    return new TransformerSpec(
            name,
            layers,
            hidden,
            heads,
            headWidth,
            keyHeads > 0 && heads % keyHeads == 0 ? keyHeads : heads,
            width,
            gated,
            Math.max(1, size("vocab_size")),
            sequence > 0 ? sequence : side > 0 ? side * side + 1 : FamilyCount.USUAL_SEQUENCE,
            answer.path("tied").asBoolean(),
            experts,
            active,
            decoder)
        .with(
            new Composition(
                answer.path("family").asText(),
                parameters(),
                answer.path("embedding").asLong(),
                linears,
                routed ? (int) (routers > 0 ? Math.min(routers, layers) : layers) : 0,
                size("num_attention_heads") > 0 ? Math.max(0, layers - recurrentLayers()) : 0,
                size("v_head_dim") > 0 ? size("v_head_dim") : headWidth));
  }

  private List<LinearLayer> linears(int experts, int active) {
    var linears = new ArrayList<LinearLayer>();
    for (var matrix : answer.path("matrices")) {
      var role = role(matrix);
      long count = matrix.path("count").asLong();
      linears.add(
          new LinearLayer(
              matrix.path("name").asText().replaceFirst(".*\\.", ""),
              role,
              matrix.path("in").asInt(),
              matrix.path("out").asInt(),
              count,
              role == Role.EXPERT ? count * active / experts : count));
    }
    return linears;
  }

  private static Role role(JsonNode matrix) {
    var path = matrix.path("name").asText().toLowerCase(Locale.ROOT);
    if (path.matches(".*\\.experts\\..*")) {
      return Role.EXPERT;
    }
    if (path.matches(".*(router.*|\\.gate|\\.wg)")) {
      return Role.ROUTER;
    }
    return path.matches(".*(attn|attention|mixer|mamba|conv|temporal).*")
        ? Role.ATTENTION
        : Role.FEED_FORWARD;
  }
}
