package dev.muster.planner;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.withinPercentage;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class HuggingFaceTest {
  /** The table is printed by generate.py beside it. */
  @Test
  void givenConfigsOfEveryFamily_whenCounted_thenAsOnTheMetaDevice() throws IOException {
    var untested = new TreeSet<>(ModelFamily.types());
    untested.removeIf(type -> ModelFamily.of(type).orElseThrow().is("remote"));
    for (var row : Files.readAllLines(Path.of("src/test/resources/models/counts.tsv"))) {
      if (!row.startsWith("#")) {
        var cells = row.split("\t");
        var model = HuggingFace.model("config.json", cells[1]);
        assertThat(model.parameters())
            .as(row)
            .isCloseTo(Long.parseLong(cells[0]), withinPercentage(0.5));
        assertThat(model.layerWeights()).as(row).isGreaterThan(model.expertWeights());
        untested.remove(HuggingFace.parse("config.json", cells[1]).get("model_type").asText());
      }
    }
    assertThat(untested).isEmpty();
  }

  /** Millions of parameters of ChatGLM3, Baichuan 2, InternLM2, Qwen, DeepSeekMoE and MiniCPM. */
  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "6240 | chatglm | num_layers:28, hidden_size:4096, ffn_hidden_size:13696, kv_channels:128,"
            + " num_attention_heads:32, multi_query_group_num:2, padded_vocab_size:65024",
        "7510 | baichuan | num_hidden_layers:32, hidden_size:4096, intermediate_size:11008,"
            + " num_attention_heads:32, vocab_size:125696",
        "7740 | internlm2 | num_hidden_layers:32, hidden_size:4096, intermediate_size:14336,"
            + " num_attention_heads:32, num_key_value_heads:8, vocab_size:92544",
        "7720 | qwen | num_hidden_layers:32, hidden_size:4096, intermediate_size:22016,"
            + " num_attention_heads:32, vocab_size:151936",
        "16400 | deepseek | num_hidden_layers:28, hidden_size:2048, intermediate_size:10944,"
            + " num_attention_heads:16, vocab_size:102400, moe_intermediate_size:1408,"
            + " n_routed_experts:64, n_shared_experts:2, num_experts_per_tok:6,"
            + " first_k_dense_replace:1",
        "2720 | minicpm | num_hidden_layers:40, hidden_size:2304, intermediate_size:5760,"
            + " num_attention_heads:36, vocab_size:122753"
      })
  void givenFamiliesWithRemoteCode_whenCounted_thenAsTheirCheckpoints(
      long millions, String type, String sizes) {
    assertThat(read(type, sizes).parameters())
        .isCloseTo(millions * 1_000_000, withinPercentage(0.5));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "llama3-8b | llama | intermediate_size:14336, num_key_value_heads:8, vocab_size:128256,"
            + " max_position_embeddings:8192",
        "gpt2-xl | gpt2 | n_embd:1600, n_layer:48, n_head:25, n_inner:null",
        "t5-large | t5 | d_model:1024, d_ff:4096, num_layers:24, num_heads:16",
        "vit-large | vit | hidden_size:1024, intermediate_size:4096, num_hidden_layers:24,"
            + " num_attention_heads:16, num_labels:1000",
        "swin-large | swin | embed_dim:192, depths:[2,2,18,2], num_heads:[6,12,24,48],"
            + " num_labels:1000"
      })
  void givenKnownModel_whenRead_thenItHasTheSizesAndOperationsOfThatName(
      String name, String type, String sizes) {
    var read = read(type, sizes);
    var known = SpecCatalog.model(name);
    assertThat(read)
        .usingRecursiveComparison()
        .ignoringFields("name", "composition")
        .isEqualTo(known);
    assertThat(read.operationsPerToken(false))
        .isCloseTo(known.operationsPerToken(false), withinPercentage(0.5));
  }

  /** The files of moonshotai/Kimi-Linear-48B-A3B-Instruct hold 49.12 billion parameters. */
  @Test
  void givenLinearAttentionInMostLayers_whenRead_thenOnlyTheOthersHaveScores() {
    var reading =
        HuggingFace.read(
            "config.json",
            """
            {"model_type": "kimi_linear", "auto_map": {}, "head_dim": 72, "num_experts": 256,
             "linear_attn_config": {"num_heads": 32, "full_attn_layers": [4, 8, 12, 16, 20, 24, 27]}}
            """);
    assertThat(reading.model().parameters()).isCloseTo(49_120_000_000L, withinPercentage(0.05));
    assertThat(reading.model().activeParameters()).isBetween(3_000_000_000L, 3_600_000_000L);
    assertThat(reading.model().attentionLayers()).isEqualTo(7);
    assertThat(reading.notes()).contains(HuggingFace.SCAN_NOTE);
  }

  @Test
  void givenSharedExpertsAndLatentAttention_whenRead_thenTokensUseWhatTheAuthorsSay() {
    var model = read("deepseek_v3", "first_k_dense_replace:3");
    assertThat(model.expertLayers()).isEqualTo(58);
    assertThat(model.activeParameters()).isBetween(37_000_000_000L, 38_000_000_000L);
    assertThat(model.activeFeedForward()).isCloseTo(9 * 2048, withinPercentage(0.001));
    assertThat(model.scoreOperations()).isEqualTo(2.0 * 4096 * 128 * (192 + 128));
  }

  @Test
  void givenLayersThatShareWeights_whenRead_thenEachOfThemComputes() {
    var albert = read("albert", "num_hidden_layers:12");
    assertThat(albert.matrixOperations()).isEqualTo(2.0 * 12 * 4096 * 4096);
    assertThat(albert.layerWeights()).isLessThan(2L * 4096 * 4096);
  }

  @Test
  void givenTransformersDisagrees_whenRead_thenItsCountHoldsAndBothAreNamed() {
    var answer =
        """
        {"version": "9", "class": "M", "parameters": 5000000000, "embedding": 1000,
         "sizes": {"hidden_size": 4096, "num_hidden_layers": 32},
         "matrices": [{"name": ".mlp.up_proj", "in": 4096, "out": 8192, "count": 32}]}
        """;
    var reading = MetaDeviceCount.read("x", "{\"model_type\": \"llama\"}", () -> answer);
    assertThat(reading.model().parameters()).isEqualTo(5_000_000_000L);
    assertThat(reading.notes()).anyMatch(note -> note.endsWith("give 6,738,415,616"));
  }

  @Test
  void givenAnotherFile_whenRead_thenOneSentenceSaysWhatItLacks() {
    assertThatThrownBy(() -> HuggingFace.model("x.json", "{}"))
        .hasMessageStartingWith("x.json lacks model_type");
    assertThatThrownBy(() -> HuggingFace.model("x.json", "layers: 3"))
        .hasMessageStartingWith("x.json is not valid JSON");
  }

  private static TransformerSpec read(String type, String sizes) {
    var keys = sizes.replaceAll("(\\w+):", "\"$1\":");
    return HuggingFace.model(type, "{\"model_type\": \"%s\", %s}".formatted(type, keys));
  }
}
