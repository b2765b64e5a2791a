package dev.muster.benchmarks.mishaps;

import java.util.ArrayList;
import java.util.List;

/** A script with its flags, and the recovery level that it gets. */
enum Setup {
  ELASTIC_DDP(7, Level.IN_PLACE, true, "with_elastic.py"),
  ELASTIC_FSDP(6, Level.ROLLBACK, true, "with_elastic.py", "sharded"),
  RESUMABLE_DDP(5, Level.FROM_MEMORY, false, "with_resumable.py"),
  RESUMABLE_DDP_ELASTIC(2, Level.FROM_MEMORY, true, "with_resumable.py"),
  RESUMABLE_FSDP(2, Level.FROM_MEMORY, false, "with_resumable.py", "sharded"),
  BOTH(6, Level.FROM_MEMORY, false, "with_both.py"),
  PLAIN(4, Level.OWN_CHECKPOINT, false, "plain.py"),
  PLAIN_ELASTIC(2, Level.OWN_CHECKPOINT, true, "plain.py"),
  TRAINER(1, Level.FROM_MEMORY, false, "with_trainer.py"),
  TRAINER_ELASTIC(1, Level.IN_PLACE, true, "with_trainer.py", "own"),
  LIGHTNING(1, Level.FROM_MEMORY, false, "with_lightning.py"),
  LIGHTNING_ELASTIC(1, Level.IN_PLACE, true, "with_lightning.py"),
  ACCELERATE(1, Level.OWN_CHECKPOINT, false, "with_accelerate.py"),
  ACCELERATE_ELASTIC(1, Level.IN_PLACE, true, "with_accelerate.py");

  /** The four levels of {@code docs/how-recovery-works.md}. */
  enum Level {
    IN_PLACE,
    ROLLBACK,
    FROM_MEMORY,
    OWN_CHECKPOINT
  }

  /** How often the setup is drawn. A framework's imports take longer than the rest of a run. */
  final int weight;

  final Level level;
  final boolean elastic;
  final String script;
  final List<String> arguments;

  Setup(int weight, Level level, boolean elastic, String script, String... arguments) {
    this.weight = weight;
    this.level = level;
    this.elastic = elastic;
    this.script = script;
    this.arguments = List.of(arguments);
  }

  /** Returns the modules that the ranks of a start can share through the preload parent. */
  List<String> imports() {
    var modules = new ArrayList<>(List.of("torch", "numpy", "torch._dynamo", "muster"));
    if (arguments.contains("sharded")) {
      modules.addAll(List.of("torch.distributed.fsdp", "torch.distributed.tensor"));
    }
    modules.addAll(
        switch (script) {
          case "with_trainer.py" -> List.of("transformers", "transformers.trainer");
          case "with_lightning.py" -> List.of("lightning", "lightning.pytorch.trainer.trainer");
          case "with_accelerate.py" -> List.of("accelerate");
          default -> List.of("muster._frameworks.resumable", "muster._step_counting.wrapped");
        });
    if (elastic) {
      modules.add("muster._launch.session");
    }
    return modules;
  }
}
