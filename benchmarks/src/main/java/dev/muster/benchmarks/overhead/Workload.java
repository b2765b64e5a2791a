package dev.muster.benchmarks.overhead;

import java.util.Locale;

/** A training script with its model. */
public enum Workload {
  TRAINER("with_trainer.py", Model.PRETRAINED),
  LOOP("loop.py", Model.PRETRAINED),
  SMALL_TRAINER("with_trainer.py", Model.NARROW),
  SMALL_LIGHTNING("with_lightning.py", Model.NARROW),
  SMALL_ACCELERATE("with_accelerate.py", Model.NARROW),
  MLP_LOOP("loop.py", Model.MLP),
  MLP_TRAINER("with_trainer.py", Model.MLP),
  FSDP("fsdp.py", Model.PRETRAINED),
  DEEPSPEED("with_deepspeed.py", Model.PRETRAINED),
  SMALL_FSDP("fsdp.py", Model.NARROW),
  SMALL_DEEPSPEED("with_deepspeed.py", Model.NARROW);

  /** One of {@code workload.py}, whose key names it there. */
  record Model(String key, String description) {
    static final Model PRETRAINED =
        new Model("distilbert/distilgpt2", "distilgpt2, 82M parameters, 2 x 64 tokens a rank");
    static final Model NARROW =
        new Model("narrow-llama", "a Llama of 291 small tensors, 2 x 16 tokens a rank");
    static final Model MLP = new Model("mlp", "an MLP of 25M parameters, 32 samples a rank");
  }

  final String script;
  final Model model;

  Workload(String script, Model model) {
    this.script = script;
    this.model = model;
  }

  boolean isLoop() {
    return !script.startsWith("with_");
  }

  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT).replace('_', '-');
  }
}
