package dev.muster.cli.scheduler;

import dev.muster.cli.UserError;
import dev.muster.protocol.job.ShellLine;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The script that {@code muster slurm} prints: directives, the run's settings, and the resource
 * {@code batch.sh}, which is the same for every job. A run in containers adds {@code container.sh}.
 *
 * @param runName empty if the run is named after its job
 * @param nodes the number of nodes, including spare nodes
 * @param saveSeconds how long before the time limit the run is stopped
 * @param replacesNodes whether the run may submit the script again, which adds {@code first-job.sh}
 *     and {@code requests.sh}
 * @param requests the user's options for sbatch, as {@code NAME} or {@code NAME=VALUE}
 * @param command what each node runs: the program, {@code run}, and its words
 */
public record BatchScript(
    Optional<String> runName,
    int nodes,
    long saveSeconds,
    int maxRequeues,
    boolean replacesNodes,
    List<String> requests,
    TrainingStep step,
    List<String> command) {

  /** Without one of these options, a job that shares its nodes gets one CPU on each. */
  private static final List<String> CPUS = List.of("cpus-per-task", "cpus-per-gpu");

  private static final List<String> MEMORY = List.of("mem", "mem-per-cpu", "mem-per-gpu");

  private static final String GRES = "gres=";

  private static final List<String> FIXED_OPTIONS =
      List.of("nodes", "ntasks", "ntasks-per-node", "ntasks-per-gpu", "signal", "wrap");

  /** Slurm takes at most one option of each list (slurm_opt.c). */
  private static final List<List<String>> EXCLUSIVE =
      List.of(
          CPUS, MEMORY, List.of("exclusive", "oversubscribe"), List.of("core-spec", "thread-spec"));

  /**
   * Returns the script.
   *
   * @throws UserError if a request is no option, or would break the script
   */
  public String text() {
    var lines = new ArrayList<>(List.of("#!/bin/bash"));
    directives().forEach((name, value) -> lines.add("#SBATCH --" + name + value));
    var words = command.stream().map(ShellLine::quoted).collect(Collectors.toList());
    if (runName.isEmpty()) {
      var job = replacesNodes ? "$first_job" : "$SLURM_JOB_ID";
      words.addAll(2, List.of("--name", "\"slurm-" + job + "\""));
    }
    lines.add("");
    if (replacesNodes) {
      lines.add(resource("first-job.sh"));
    }
    lines.add("command=(" + String.join(" ", words) + ")");
    lines.add("max_requeues=" + maxRequeues);
    lines.addAll(step.settings());
    var container = step.inContainer() ? "\n" + resource("container.sh") + "\n" : "";
    var replacing = replacesNodes ? "\n" + resource("requests.sh") + "\n" : "";
    var body =
        resource("batch.sh")
            .replace("# container.sh\n", container)
            .replace("# requests.sh\n", replacing);
    return String.join("\n", lines) + "\n\n" + body;
  }

  /** Maps each option's name to the rest of its directive. */
  private Map<String, String> directives() {
    var asked = new LinkedHashMap<String, String>();
    joinedResources().forEach(request -> add(request, asked));
    requireCompatible(asked);
    for (var name : FIXED_OPTIONS) {
      if (asked.containsKey(name)) {
        throw UserError.usage(
            "--sbatch " + name + " conflicts with the script's own; see muster slurm --help");
      }
    }
    var directives = new LinkedHashMap<String, String>();
    Stream.of(
            "job-name=" + runName.orElse("muster"),
            "nodes=" + nodes,
            "ntasks-per-node=1",
            "no-kill",
            "requeue",
            "signal=TERM@" + saveSeconds,
            "output=%x-%j.out",
            "open-mode=append")
        .forEach(request -> add(request, directives));
    if (CPUS.stream().noneMatch(asked::containsKey)) {
      if (asked.containsKey("oversubscribe")
          || asked.getOrDefault("exclusive", "").matches("=(user|mcs)")) {
        throw UserError.usage(
            "a job that shares its nodes gets one CPU for all ranks of a node; add --sbatch"
                + " cpus-per-task=N");
      }
      add("exclusive", directives);
      if (MEMORY.stream().noneMatch(asked::containsKey)) {
        add("mem=0", directives);
      }
    }
    directives.putAll(asked);
    return directives;
  }

  /** Joins all {@code --gres} into one, since Slurm would take only the last. */
  private List<String> joinedResources() {
    var split = requests.stream().collect(Collectors.partitioningBy(it -> it.startsWith(GRES)));
    var resources =
        split.get(true).stream().map(it -> it.substring(GRES.length())).distinct().toList();
    var joined = new ArrayList<>(split.get(false));
    if (!resources.isEmpty()) {
      joined.addFirst(GRES + String.join(",", resources));
    }
    long gpus =
        Stream.concat(resources.stream(), split.get(false).stream())
            .filter(it -> it.matches("(.*,)?gpu([:,].*)?|gpus-per-node=.*"))
            .count();
    if (gpus > 1) {
      throw UserError.usage(
          "the GPUs of a node are named twice; give only one of --gpus-per-node, --sbatch gres=gpu"
              + " and --sbatch gpus-per-node");
    }
    return joined;
  }

  private void requireCompatible(Map<String, String> asked) {
    for (var names : EXCLUSIVE) {
      var given = names.stream().filter(asked::containsKey).toList();
      if (given.size() > 1) {
        throw UserError.usage(
            "Slurm refuses --sbatch %s together with %s; give only one"
                .formatted(given.getFirst(), given.getLast()));
      }
    }
    if (replacesNodes && asked.containsKey("gpus")) {
      throw UserError.usage(
          "with --sbatch gpus, each requested node would ask for the GPUs of the whole job; use"
              + " --gpus-per-node");
    }
  }

  private static void add(String request, Map<String, String> directives) {
    var parts = request.split("=", 2);
    if (!parts[0].matches("[a-z][a-z-]+") || request.chars().anyMatch(Character::isISOControl)) {
      throw UserError.usage(
          "an option for sbatch must be NAME or NAME=VALUE, on one line: actual=" + request);
    }
    directives.put(parts[0], parts.length == 1 ? "" : "=" + quoted(parts[1]));
  }

  /** Directives are read by sbatch, not by a shell: a backslash escapes even within quotes. */
  private static String quoted(String value) {
    return value.matches("[\\w./:@%+=,\\[\\]-]+")
        ? value
        : '"' + value.replace("\\", "\\\\").replace("\"", "\\\"") + '"';
  }

  private static String resource(String name) {
    try (var resource = BatchScript.class.getResourceAsStream(name)) {
      return new String(resource.readAllBytes(), StandardCharsets.UTF_8);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
