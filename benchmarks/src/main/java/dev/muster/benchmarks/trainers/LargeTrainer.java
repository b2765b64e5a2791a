package dev.muster.benchmarks.trainers;

import java.nio.file.Path;
import java.util.List;
import java.util.Locale;

/** A framework with its program and its own asynchronous checkpoints. */
public enum LargeTrainer {
  /** Later releases save asynchronously only through NVRx. */
  MEGATRON(
      "megatron-0.17",
      "megatron_gpt.py --transformer-impl local --no-persist-layer-norm"
          + " --no-gradient-accumulation-fusion --no-masked-softmax-fusion --no-bias-gelu-fusion"
          + " --no-bias-dropout-fusion --mock-data --tokenizer-type NullTokenizer --vocab-size 127"
          + " --num-workers 0 --num-layers 4 --hidden-size 768 --num-attention-heads 12"
          + " --seq-length 16 --max-position-embeddings 16 --micro-batch-size 1"
          + " --global-batch-size 2 --train-iters 100000 --lr 1e-4 --eval-iters 0"
          + " --eval-interval 100000 --log-interval 10 --use-distributed-optimizer",
      " --save own --load own --save-interval %d --ckpt-assume-constant-structure"),
  TORCHTITAN("torchtitan", "-m torchtitan.train --module titan_llama --config llama", "");

  private final String libraries;
  private final String program;
  private final String saving;

  LargeTrainer(String libraries, String program, String saving) {
    this.libraries = libraries;
    this.program = program;
    this.saving = saving;
  }

  /** Returns the name of its set in {@code scripts/libraries}. */
  public String libraries() {
    return libraries;
  }

  /** Returns the Python of that set. */
  public Path python() {
    var cache = System.getenv().getOrDefault("XDG_CACHE_HOME", System.getenv("HOME") + "/.cache");
    return Path.of(cache, "muster-ci", libraries, "bin", "python");
  }

  /**
   * Returns what follows the launcher's flags.
   *
   * @param saveEvery steps between its own checkpoints; 0: none
   */
  List<String> program(int saveEvery) {
    var own = saveEvery == 0 ? "" : String.format(Locale.ROOT, saving, saveEvery);
    return List.of((program + own).split(" "));
  }

  @Override
  public String toString() {
    return name().toLowerCase(Locale.ROOT);
  }
}
