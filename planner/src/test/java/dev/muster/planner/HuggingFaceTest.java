package dev.muster.planner;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;

class HuggingFaceTest {
  @Test
  void givenALlama_whenRead_thenAsTheCardOfThatName() {
    var read =
        HuggingFace.model(
            "llama3-8b",
            """
            {"model_type": "llama", "hidden_size": 4096, "intermediate_size": 14336, "num_hidden_layers": 32,
             "num_attention_heads": 32, "num_key_value_heads": 8, "vocab_size": 128256, "rms_norm_eps": 1e-05,
             "max_position_embeddings": 8192, "tie_word_embeddings": false}
            """);
    assertThat(read).isEqualTo(SpecCatalog.model("llama3-8b"));
  }

  @Test
  void givenAGpt2_whenRead_thenAsTheCardOfThatName() {
    var read =
        HuggingFace.model(
            "gpt2-xl",
            """
            {"model_type": "gpt2", "n_embd": 1600, "n_layer": 48, "n_head": 25, "vocab_size": 50257,
             "n_positions": 1024, "n_inner": null}
            """);
    assertThat(read).isEqualTo(SpecCatalog.model("gpt2-xl"));
  }

  @Test
  void givenEncoderAndDecoder_whenRead_thenLayersOfBothCount() {
    var read =
        HuggingFace.model(
            "t5-large",
            """
            {"model_type": "t5", "d_model": 1024, "d_ff": 4096, "d_kv": 64, "num_layers": 24, "num_heads": 16,
             "vocab_size": 32128, "n_positions": 512, "is_encoder_decoder": true}
            """);
    assertThat(read).isEqualTo(SpecCatalog.model("t5-large"));
  }

  @Test
  void givenModelsForPictures_whenRead_thenPatchesAreTheirWords() {
    var vit =
        HuggingFace.model(
            "vit-large",
            """
            {"model_type": "vit", "hidden_size": 1024, "intermediate_size": 4096, "num_hidden_layers": 24,
             "num_attention_heads": 16, "image_size": 224, "patch_size": 16}
            """);
    assertThat(vit).isEqualTo(SpecCatalog.model("vit-large"));
    var swin =
        HuggingFace.model(
            "swin-large",
            """
            {"model_type": "swin", "embed_dim": 192, "depths": [2, 2, 18, 2], "num_heads": [6, 12, 24, 48],
             "image_size": 224, "patch_size": 4, "hidden_size": 1536}
            """);
    assertThat(swin).isEqualTo(SpecCatalog.model("swin-large"));
  }

  @Test
  void givenExpertsWithAWidthOfTheirOwn_whenRead_thenItCounts() {
    var read =
        HuggingFace.model(
            "qwen3-235b",
            """
            {"model_type": "qwen3_moe", "hidden_size": 4096, "intermediate_size": 12288, "num_hidden_layers": 94,
             "moe_intermediate_size": 1536, "num_experts": 128, "num_experts_per_tok": 8, "head_dim": 128,
             "num_attention_heads": 64, "num_key_value_heads": 4, "vocab_size": 151936, "rms_norm_eps": 1e-06,
             "max_position_embeddings": 4096, "tie_word_embeddings": false}
            """);
    assertThat(read).isEqualTo(SpecCatalog.model("qwen3-235b"));
  }

  @Test
  void givenAnotherFile_whenRead_thenOneSentenceSaysWhatItLacks() {
    assertThatThrownBy(() -> HuggingFace.model("x.json", "{}"))
        .hasMessage("x.json lacks hidden_size or n_embd or d_model");
    assertThatThrownBy(() -> HuggingFace.model("x.json", "layers: 3"))
        .hasMessageStartingWith("x.json is not valid JSON");
  }
}
