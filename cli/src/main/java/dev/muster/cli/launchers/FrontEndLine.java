package dev.muster.cli.launchers;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import picocli.CommandLine.Model.CommandSpec;

/**
 * A line of a front end, such as {@code trl sft}: a program that ends by calling a launcher. {@code
 * read_front_end.py} runs the program up to that call, which is then read as if it had been typed.
 */
record FrontEndLine(List<String> program, CommandSpec run, Map<String, String> environment)
    implements Launcher {
  /** The programs, each with its commands that train. */
  private static final Map<String, List<String>> TRAINING_COMMANDS =
      Map.of(
          "trl", List.of("sft", "dpo", "grpo", "kto", "reward", "rloo", "distillation"),
          "swift", List.of("sft", "pt", "rlhf"),
          "fabric", List.of("run"),
          "llamafactory-cli", List.of("train"),
          "tune", List.of("run"),
          "lmf", List.of("train"));

  /** Front ends pass these flags even if the user has set none of them. */
  static final Set<String> RENDEZVOUS =
      Set.of(Launch.NODES, "--node-rank", "--master-addr", "--master-port");

  /** Returns the front end that a command starts, if any. */
  static Stream<Launcher> of(
      List<String> command, CommandSpec run, Map<String, String> environment) {
    if (command.size() < 2) {
      return Stream.empty();
    }
    var name = command.getFirst().substring(command.getFirst().lastIndexOf('/') + 1);
    return TRAINING_COMMANDS.getOrDefault(name, List.of()).contains(command.get(1))
        ? Stream.of(new FrontEndLine(List.of(name, command.get(1)), run, environment))
        : Stream.empty();
  }

  /** A front end's flags never stand among Muster's. */
  @Override
  public boolean takesValue(String flag) {
    return false;
  }

  /** Returns whether the front end's ranks insist on the world size of its own line. */
  boolean fixesWorldSize() {
    return program.getFirst().equals("fabric");
  }

  @Override
  public Launch read(Request request) {
    if (trainsInOwnProcess(request.words())) {
      var single = new Launch();
      single.flags.put(Launch.RANKS, "1");
      single.flags.put(Launch.NO_PYTHON, null);
      single.ranksTyped = true;
      single.command.addAll(program);
      single.command.addAll(request.words());
      return single;
    }
    var answer =
        new PythonReader(program.getFirst(), "read_front_end.py", environment)
            .ask(request, program.toArray(String[]::new));
    var added = new HashMap<String, String>();
    answer.get("environment").forEachEntry((name, value) -> added.put(name, value.asText()));
    var launcherEnvironment = new HashMap<>(environment);
    launcherEnvironment.putAll(added);
    var launcher =
        answer.get("launcher").asText().equals("accelerate")
            ? new AccelerateLine(launcherEnvironment)
            : new TorchrunLine(run, launcherEnvironment);
    var words = answer.get("words").valueStream().map(word -> word.asText()).toList();
    var launch =
        launcher.read(new Request(words, request.python(), request.ranks(), request.managed()));
    added.forEach(launch.environment::putIfAbsent);
    launch.ranksTyped &= fixesWorldSize() || namesRanks(request.words());
    if ("1".equals(launch.flags.get(Launch.NODES))) {
      launch.flags.keySet().removeAll(RENDEZVOUS);
    }
    launch.flags.replace(Launch.RANKS, "0", "1"); // LLaMA-Factory has found no GPU
    return launch;
  }

  /** Without a flag of torchrun before its recipe, torchtune calls no launcher. */
  private boolean trainsInOwnProcess(List<String> words) {
    return program.getFirst().equals("tune") && !words.isEmpty() && !Flag.is(words.getFirst());
  }

  /** Returns whether the user set the number of ranks, which otherwise is this machine's GPUs. */
  private boolean namesRanks(List<String> words) {
    return environment.containsKey("NPROC_PER_NODE")
        || words.stream().anyMatch(word -> word.matches("--(nproc|num[-_]processes).*"));
  }
}
