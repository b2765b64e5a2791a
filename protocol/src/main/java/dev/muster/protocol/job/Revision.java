package dev.muster.protocol.job;

import dev.muster.protocol.Nullable;
import dev.muster.protocol.topology.ElasticBatch;
import dev.muster.protocol.topology.Mesh;
import dev.muster.protocol.topology.SmallerMeshes;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * What reloads have changed of a job's workers. It applies to the command of every node, since each
 * node may have its own interpreter and script.
 *
 * @param number the reload's sequence number, from 1
 * @param arguments replace all of the program's arguments; null keeps the original arguments
 * @param settings override the values of {@code muster.worker.settings}
 */
public record Revision(int number, @Nullable List<String> arguments, Map<String, String> settings) {
  /** The job as it was started. */
  public static final Revision NONE = new Revision(0, null, Map.of());

  /** Tells a reloaded worker the number; as in Python's {@code muster._state.hyperparameters}. */
  public static final String VARIABLE = "MUSTER_REVISION";

  /** The master forms groups by these settings, or they decide which samples a step has. */
  public static final Set<String> FIXED =
      Set.of(
          Mesh.SETTING, ElasticBatch.SETTING, SmallerMeshes.SETTING, "batch", "data", "data-mark");

  private static final Pattern PYTHON = Pattern.compile("(.*/)?python[0-9.]*[a-z]*");
  private static final Pattern SCRIPT = Pattern.compile("[^-].*\\.(py|sh|jar)", Pattern.DOTALL);
  private static final Pattern STARTS_OTHERS = Pattern.compile("(.*/)?(java|env|sh|bash|uv)");

  /** Copies the collections. */
  public Revision {
    arguments = arguments == null ? null : List.copyOf(arguments);
    settings = Map.copyOf(settings);
  }

  /**
   * Returns the revision that follows this one.
   *
   * @param newArguments null keeps the arguments of this revision
   */
  public Revision next(int newNumber, List<String> newArguments, Map<String, String> changed) {
    var all = new HashMap<>(settings);
    all.putAll(changed);
    return new Revision(newNumber, newArguments == null ? arguments : newArguments, all);
  }

  /** Returns what a reader without the run's key may see of this revision. */
  public Revision withNumberOnly() {
    return new Revision(number, null, Map.of());
  }

  /** Returns why this cannot apply to such workers; empty if it can. */
  public Optional<String> objection(JobSpec.WorkerSpec worker) {
    if (arguments != null && worker.command().isEmpty()) {
      return Optional.of(
          "the built-in trainer takes no arguments; use -Dmuster.worker.settings.KEY=VALUE");
    }
    if (arguments != null && firstArgument(worker.command()) < 0) {
      return Optional.of(
          "it is not clear where the program's arguments begin in " + line(worker.command()));
    }
    return settings.keySet().stream()
        .filter(key -> FIXED.contains(key) && !settings.get(key).equals(worker.settings().get(key)))
        .sorted()
        .findFirst()
        .map(key -> "the setting " + key + " cannot change during a run");
  }

  /** Returns the job whose workers are started from now on. */
  public JobSpec applyTo(JobSpec job) {
    if (number == 0) {
      return job;
    }
    var worker = job.worker();
    var command = new ArrayList<>(worker.command());
    int first = firstArgument(command);
    if (arguments != null && first >= 0) {
      command.subList(first, command.size()).clear();
      command.addAll(arguments);
    }
    var environment = new HashMap<>(worker.environment());
    environment.put(VARIABLE, Integer.toString(number));
    var all = new HashMap<>(worker.settings());
    all.putAll(settings);
    return job.with(
        new JobSpec.WorkerSpec(
            worker.managed(),
            command,
            environment,
            all,
            worker.sharedBytesPerRank(),
            worker.gpus(),
            worker.store(),
            worker.groups()));
  }

  /** Returns what differs from the job as it was started, to follow "with". */
  public String describe() {
    var words =
        arguments == null
            ? "the original arguments"
            : arguments.isEmpty() ? "no arguments" : "the arguments " + line(arguments);
    var pairs = new ArrayList<String>();
    new TreeMap<>(settings).forEach((key, value) -> pairs.add(key + "=" + value));
    if (pairs.isEmpty()) {
      return words;
    }
    return (arguments == null ? "" : words + " and ") + "the settings " + line(pairs);
  }

  private static String line(List<String> words) {
    return words.stream().map(ShellLine::quoted).collect(Collectors.joining(" "));
  }

  /** Returns the number of words up to the script, module or class; -1 if it is not known. */
  public static int firstArgument(List<String> command) {
    var java = JavaClass.of(command);
    if (java.isPresent()) {
      return command.size() - java.get().call().size() + 1;
    }
    if (command.isEmpty()) {
      return -1;
    }
    var program = command.getFirst();
    if (!PYTHON.matcher(program).matches() && !STARTS_OTHERS.matcher(program).matches()) {
      return 1;
    }
    for (int at = 0; at < command.size(); at++) {
      var word = command.get(at);
      if (PYTHON.matcher(word).matches()) {
        return afterPythonProgram(command, at + 1);
      }
      if (SCRIPT.matcher(word).matches() && !command.get(at - 1).matches("-cp|--?class-?path")) {
        return at + 1;
      }
    }
    return -1;
  }

  private static int afterPythonProgram(List<String> command, int from) {
    for (int at = from; at < command.size(); at++) {
      var word = command.get(at);
      if (word.equals("-W") || word.equals("-X")) {
        at++;
      } else if (!word.startsWith("-") || word.matches("-m.+")) {
        return at + 1;
      }
    }
    return -1;
  }
}
