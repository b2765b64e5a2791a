package dev.muster.planner;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.core.json.JsonReadFeature;
import com.fasterxml.jackson.core.json.JsonWriteFeature;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.json.JsonMapper;
import dev.muster.protocol.job.NearestKey;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/**
 * Models as Hugging Face's {@code config.json} describes them. The sizes in a file do not say how
 * its model is built; its {@code model_type} does, so a family that is not known is refused.
 */
public final class HuggingFace {
  /** Python writes Infinity and NaN into JSON. */
  private static final JsonMapper JSON =
      JsonMapper.builder()
          .enable(JsonReadFeature.ALLOW_NON_NUMERIC_NUMBERS, JsonReadFeature.ALLOW_TRAILING_COMMA)
          .enable(DeserializationFeature.FAIL_ON_TRAILING_TOKENS)
          .build();

  static final String SCAN_NOTE =
      "of a layer with linear attention or a state space, the matrices are timed and the scan is"
          + " not";

  private static final String TIED = "tie_word_embeddings";

  private final String name;
  private final JsonNode json;
  private final List<ModelConfig> sections = new ArrayList<>();
  private final List<String> notes = new ArrayList<>();

  private HuggingFace(String name, JsonNode json) {
    this.name = name;
    this.json = json;
  }

  /**
   * A model, and what its user should know about the count.
   *
   * @param notes what was assumed or left out
   */
  public record Reading(TransformerSpec model, List<String> notes) {}

  /** The file may be right, but Muster does not know how its model is built. */
  public static final class NotUnderstood extends IllegalArgumentException {
    private static final long serialVersionUID = 1;

    NotUnderstood(String message) {
      super(message);
    }
  }

  /**
   * Reads a model from its {@code config.json}.
   *
   * @param name the model's name in tables and messages
   * @throws IllegalArgumentException the text is no JSON, or lacks a required key
   */
  public static TransformerSpec model(String name, String json) {
    return read(name, json).model();
  }

  /**
   * Reads a model from its {@code config.json}, with notes on the count.
   *
   * @throws NotUnderstood the model's family is unknown
   * @throws IllegalArgumentException the text is no JSON, or lacks a required key
   */
  public static Reading read(String name, String json) {
    try {
      return new HuggingFace(name, parse(name, json)).count();
    } catch (ArithmeticException e) {
      throw new IllegalArgumentException(name + " has sizes that no model can have", e);
    }
  }

  /** Returns the file as Python's parser accepts it. */
  public static String normalized(String name, String json) {
    var tree = parse(name, json);
    try {
      return JSON.writer().without(JsonWriteFeature.WRITE_NAN_AS_STRINGS).writeValueAsString(tree);
    } catch (JsonProcessingException e) {
      throw new IllegalArgumentException(name + " is not valid JSON: " + e.getOriginalMessage(), e);
    }
  }

  static JsonNode parse(String name, String json) {
    JsonNode tree;
    try {
      tree = JSON.readTree(json);
    } catch (JsonProcessingException e) {
      var line = e.getLocation() == null ? "" : "line " + e.getLocation().getLineNr() + ": ";
      var cause = e.getOriginalMessage().replaceFirst("(?s)( \\(start marker|\\n).*", "");
      throw new IllegalArgumentException(name + " is not valid JSON: " + line + cause, e);
    }
    if (!tree.isObject()) {
      throw new IllegalArgumentException(name + " is no config.json: it holds no JSON object");
    }
    return tree;
  }

  /** Returns what a plan leaves out of a config file, however its model is counted. */
  static List<String> omissions(JsonNode json) {
    var notes = new ArrayList<String>();
    var text = json.path("text_config").isObject() ? json.get("text_config") : json;
    if (json.hasNonNull("quantization_config") || text.hasNonNull("quantization_config")) {
      notes.add(
          "quantization_config is not applied: the plan is for the precision that you specify");
    }
    if (text.path("num_nextn_predict_layers").asInt() > 0) {
      notes.add("the layers for multi-token prediction (num_nextn_predict_layers) are not counted");
    }
    if (json.hasNonNull("vision_config") || json.hasNonNull("audio_config")) {
      notes.add(
          "the weights of a vision or audio tower are counted, its activations and time are not");
    }
    return notes;
  }

  private Reading count() {
    var root = section(json, family());
    var architecture = root.value("architectures").path(0).asText("");
    var model =
        root.family().trait("stack").equals("multimodal")
            ? multimodal(root, architecture)
            : new FamilyCount(root, architecture)
                .spec(root.family().is("always-tied") || root.flag(TIED), 0);
    if (root.family().is("always-tied") && !root.value(TIED).asBoolean(true)) {
      noteOutputLayer(model);
    }
    sections.forEach(this::check);
    notes.addAll(omissions(json));
    return new Reading(model, List.copyOf(notes));
  }

  private ModelConfig section(JsonNode keys, ModelFamily family) {
    sections.add(new ModelConfig(name, keys, family));
    return sections.getLast();
  }

  private ModelFamily family() {
    var type = json.path("model_type").asText("");
    if (ModelFamily.types().contains(type)) {
      return ModelFamily.of(type).orElseThrow();
    }
    if (!type.isEmpty()) {
      throw unknown(type);
    }
    if (json.has("peft_type")) {
      throw new IllegalArgumentException(
          "%s describes an adapter; name the config.json of its base model, %s"
              .formatted(
                  name, json.path("base_model_name_or_path").asText("which it does not name")));
    }
    if (!json.has("hidden_size") && !json.has("n_embd") || json.has("architectures")) {
      throw new IllegalArgumentException(
          name + " lacks model_type, which says how the model is built, such as \"llama\"");
    }
    boolean llama = json.has("rms_norm_eps");
    notes.add("there is no model_type, so it is counted as a " + (llama ? "Llama" : "GPT-2"));
    return ModelFamily.of(llama ? "unnamed-llama" : "unnamed-gpt").orElseThrow();
  }

  private NotUnderstood unknown(String type) {
    var lower = type.toLowerCase(Locale.ROOT).strip();
    var near = NearestKey.of(lower, ModelFamily.types().stream().sorted().toList());
    // Another digit is another version of the model, and no typo.
    boolean isTypo =
        near.equals(lower)
            || NearestKey.misspelt(lower, near) && !lower.matches(".*\\d.*") && near.length() > 4;
    return new NotUnderstood(
        "%s has the model_type %.60s, which Muster does not know%s"
            .formatted(name, type, isTypo ? " (did you mean " + near + "?)" : ""));
  }

  private TransformerSpec multimodal(ModelConfig root, String architecture) {
    var family = root.family();
    if (root.value("audio_config").isObject()) {
      throw new NotUnderstood(name + " has an audio_config, which Muster does not know");
    }
    var text = part(root, "text");
    boolean lacksVision = family.is("optional-tower") && !root.value("vision_config").isObject();
    boolean tied = root.flag(TIED) || family.is("inherits-tie") && text.flag(TIED);
    long visionParameters =
        lacksVision
            ? 0
            : VisionTowers.parameters(root, part(root, "vision"), text.size("hidden_size"));
    var model = new FamilyCount(text, architecture).spec(tied, visionParameters);
    if (tied && !json.has(TIED) && !text.flag(TIED)) {
      noteOutputLayer(model);
    }
    return model;
  }

  private ModelConfig part(ModelConfig root, String part) {
    var keys = root.value(part + "_config");
    boolean flat = !keys.isObject() && part.equals("text") && root.family().is("flat");
    // Where the file chooses the family of a part, nothing says what is missing.
    if (!keys.isObject() && root.family().is("any-text")) {
      throw new NotUnderstood("%s lacks %s_config".formatted(name, part));
    }
    var usual = root.family().trait(part);
    boolean named = root.family().is("any-text") && !usual.startsWith("idefics");
    var type = named ? keys.path("model_type").asText(usual) : usual;
    var family =
        ModelFamily.of(type)
            .filter(found -> found.trait("stack").equals("tower") == part.equals("vision"))
            .filter(found -> !found.trait("stack").matches("multimodal|swin"))
            .orElseThrow(() -> unknown(type));
    var config = section(flat ? json : keys, family);
    if (flat) {
      config.value("vision_config");
    }
    return config;
  }

  private void noteOutputLayer(TransformerSpec model) {
    notes.add(
        String.format(
            Locale.ROOT,
            "transformers 5 ties this output layer to the embedding; a checkpoint that has its own"
                + " holds %,d weights more",
            model.embeddingWeights()));
  }

  private void check(ModelConfig section) {
    section.refuseMisspelt();
    var type = section.family().type();
    var passedOver = String.join(", ", section.passedOver());
    if (!passedOver.isEmpty()) {
      if (!json.hasNonNull("model_type")) {
        throw new IllegalArgumentException(
            "%s has %s, which cannot be counted without a model_type".formatted(name, passedOver));
      }
      if (json.has("auto_map") || section.family().is("remote")) {
        throw new IllegalArgumentException(
            ("%s has %s, which %s does not have; only the model's own code knows what that adds,"
                    + " and Muster does not run it")
                .formatted(name, passedOver, type));
      }
      notes.add("%s is not counted, because %s does not use it".formatted(passedOver, type));
    }
    var entry = section.family().entry();
    if (entry.hasPath("mixer") && !entry.getString("mixer").matches("none|convolution")) {
      notes.add(SCAN_NOTE);
    }
    if (!section.defaults().isEmpty()) {
      notes.add("defaults of %s apply: %s".formatted(type, String.join(" ", section.defaults())));
    }
  }
}
