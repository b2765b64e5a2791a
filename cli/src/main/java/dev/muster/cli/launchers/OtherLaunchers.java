package dev.muster.cli.launchers;

import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Recognizes launchers whose lines Muster cannot read. Run as a rank, each would start all ranks.
 */
final class OtherLaunchers {
  /** Each is a program, or a module of {@code python -m}, with the subcommand that launches. */
  private static final Set<String> NAMES =
      Set.of(
          "aprun",
          "axolotl train",
          "colossalai run",
          "composer",
          "deepspeed.launcher.launch",
          "dlrover-run",
          "ft_launcher",
          "horovodrun",
          "jsrun",
          "mpiexec",
          "mpiexec.hydra",
          "mpirun",
          "srun",
          "torchx run",
          // Muster reads these launchers only if no Python option or other program precedes them.
          "accelerate launch",
          "accelerate-launch",
          "accelerate.commands.launch",
          "deepspeed",
          "deepspeed.launcher.runner",
          "torch.distributed.launch",
          "torch.distributed.run",
          "torchrun");

  /** Programs that run the rest of their line. */
  private static final Set<String> WRAPPERS =
      Set.of("env", "nice", "nohup", "numactl", "pixi", "poetry", "time", "timeout", "uv");

  private OtherLaunchers() {}

  /** Returns the name of the launcher that this command starts, if it starts one. */
  static Optional<String> in(List<String> command) {
    var words = command.stream().map(word -> word.substring(word.lastIndexOf('/') + 1)).toList();
    boolean isPrefixed = false;
    for (int i = 0; i < words.size(); i++) {
      var word = words.get(i);
      var pair = i + 1 < words.size() ? word + " " + words.get(i + 1) : word;
      if (NAMES.contains(word) || NAMES.contains(pair)) {
        return Optional.of(NAMES.contains(word) ? word : pair);
      }
      isPrefixed |= WRAPPERS.contains(word) || word.matches("python[\\d.]*");
      boolean isProgram = word.matches(".*\\.(py|sh)") || i > 0 && words.get(i - 1).equals("-m");
      if (!isPrefixed || isProgram || word.equals("-c")) {
        break; // the arguments of the user's own program follow
      }
    }
    return Optional.empty();
  }
}
