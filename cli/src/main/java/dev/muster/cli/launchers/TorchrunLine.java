package dev.muster.cli.launchers;

import dev.muster.cli.UserError;
import dev.muster.cli.torchrun.PetDefaults;
import dev.muster.cli.torchrun.TorchrunFlags;
import dev.muster.worker.host.ElasticCommand;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * A line of torchrun. {@code muster run} has the same flags, but torchrun also takes them
 * abbreviated, repeated or empty, starts one rank by default, and runs any file with Python.
 *
 * <p>Its predecessor {@code torch.distributed.launch} also passes the local rank as an argument,
 * unless it gets {@code --use-env}.
 */
final class TorchrunLine implements Launcher {
  private static final String MODULE = "torch.distributed.run";
  private static final String LEGACY_MODULE = "torch.distributed.launch";

  private final CommandSpec run;
  private final Map<String, String> environment;
  private final boolean legacy;

  TorchrunLine(CommandSpec run, Map<String, String> environment) {
    this(run, environment, false);
  }

  private TorchrunLine(CommandSpec run, Map<String, String> environment, boolean legacy) {
    this.legacy = legacy;
    this.run = run;
    this.environment = environment;
  }

  /** Returns the launcher that {@code python -m} starts by this name, if it is one of PyTorch. */
  static Optional<Launcher> ofModule(
      String name, CommandSpec run, Map<String, String> environment) {
    return name.equals(MODULE) || name.equals(LEGACY_MODULE)
        ? Optional.of(new TorchrunLine(run, environment, name.equals(LEGACY_MODULE)))
        : Optional.empty();
  }

  @Override
  public List<String> program() {
    return List.of(legacy ? LEGACY_MODULE : "torchrun");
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
    boolean passesLocalRank = legacy;
    while (next < words.size() && Flag.is(words.get(next))) {
      if (legacy && "--use-env".startsWith(Flag.name(words.get(next)))) {
        passesLocalRank = false;
        next++;
        continue;
      }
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
    if (passesLocalRank && !onlyPrints) {
      launch.command.add(1, localRankFlag(launch, request) + "=${local_rank}");
    }
    launch.ranksTyped = launch.flags.containsKey(Launch.RANKS);
    if (environment.getOrDefault("PET_NPROC_PER_NODE", "").isEmpty()) {
      launch.flags.putIfAbsent(Launch.RANKS, "1");
    }
    return launch;
  }

  private String localRankFlag(Launch launch, Request request) {
    var script = List.of("python", launch.command.getFirst());
    if (launch.flags.containsKey(Launch.NO_PYTHON)
        || request.managed() && !ElasticCommand.isUnchangedScript(script)) {
      throw UserError.usage(
          "%s cannot pass --local-rank to a program that calls muster.elastic or is no Python"
                  .formatted(LEGACY_MODULE)
              + " script; add --use-env, and read LOCAL_RANK");
    }
    var reader = new PythonReader(LEGACY_MODULE, "read_legacy_launch.py", environment);
    return reader.ask(request).get("flag").asText();
  }

  private OptionSpec option(String flag) {
    return run.findOption(fullName(flag));
  }

  /** Returns the name itself if torchrun has that flag, or else the only flag with that prefix. */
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
