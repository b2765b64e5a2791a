package dev.muster.cli.launchers;

import dev.muster.cli.UserError;
import dev.muster.cli.torchrun.PetDefaults;
import dev.muster.cli.torchrun.TorchrunFlags;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * A line of torchrun. {@code muster run} has the same flags, but torchrun also takes them
 * abbreviated, repeated or empty, starts one rank by default, and runs any file with Python.
 */
final class TorchrunLine implements Launcher {
  static final String MODULE = "torch.distributed.run";

  private final CommandSpec run;
  private final Map<String, String> environment;

  TorchrunLine(CommandSpec run, Map<String, String> environment) {
    this.run = run;
    this.environment = environment;
  }

  /** Returns whether the command is {@code python -m torch.distributed.run}. */
  static boolean isModule(List<String> command) {
    int module = command.indexOf(MODULE);
    return module > 1
        && command.getFirst().matches("(.*/)?python[\\d.]*")
        && String.join(" ", command.subList(1, module)).matches("(-u )?-m");
  }

  @Override
  public List<String> program() {
    return List.of("torchrun");
  }

  @Override
  public boolean takesValue(String flag) {
    return option(flag).arity().min() > 0;
  }

  @Override
  public Launch read(Request request) {
    var launch = new Launch();
    var words = request.words();
    int next = 0;
    while (next < words.size() && Flag.is(words.get(next))) {
      var flag = Flag.at(words, next, takesValue(Flag.name(words.get(next))));
      var full = fullName(flag.name());
      var name = full.startsWith("--") ? full : option(full).longestName();
      if ("".equals(flag.value())) {
        launch.flags.remove(name);
      } else {
        launch.flags.put(name, flag.value());
      }
      next += flag.words().size();
    }
    boolean delimiter = next < words.size() && words.get(next).equals("--");
    launch.command.addAll(words.subList(delimiter ? next + 1 : next, words.size()));
    boolean onlyPrints =
        Stream.of("--help", TorchrunFlags.PRINT_COMPLETION).anyMatch(launch.flags::containsKey);
    if (launch.command.isEmpty() && !onlyPrints) {
      throw UserError.usage("the line of torchrun names no script; add it after the flags");
    }
    launch.ranksTyped = launch.flags.containsKey(Launch.RANKS);
    if (environment.getOrDefault("PET_NPROC_PER_NODE", "").isEmpty()) {
      launch.flags.putIfAbsent(Launch.RANKS, "1");
    }
    return launch;
  }

  private OptionSpec option(String flag) {
    return run.findOption(fullName(flag));
  }

  /** Returns the name itself if torchrun has that flag, or else the only one that begins so. */
  private String fullName(String flag) {
    var names =
        run.options().stream()
            .filter(option -> option.usageHelp() || PetDefaults.torchruns(option))
            .flatMap(option -> Stream.of(option.names()))
            .filter(name -> name.startsWith(flag) && !name.contains("_"))
            .toList();
    if (names.contains(flag) || names.size() == 1) {
      return names.contains(flag) ? flag : names.getFirst();
    }
    throw UserError.usage(
        names.isEmpty()
            ? "unknown flag of torchrun: %s; Muster's own flags go before the word torchrun"
                .formatted(flag)
            : "ambiguous flag of torchrun: %s; write one of %s"
                .formatted(flag, String.join(", ", names)));
  }
}
