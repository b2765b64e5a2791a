package dev.muster.cli;

import dev.muster.cli.check.SelfTestPlan;
import dev.muster.cli.check.SelfTestPlan.Part;
import dev.muster.cli.scheduler.Allocation;
import dev.muster.state.storage.Storages;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** Reads the line of {@code muster check --self-test}, with defaults from a scheduler's job. */
final class SelfTestLine {
  private static final List<String> FORWARDED_FLAGS = List.of("--node-rank", "--listen", "-D");

  private SelfTestLine() {}

  /**
   * Returns the plan.
   *
   * @param parts separated by commas; empty for all
   * @throws UserError if the nodes could not meet
   */
  static SelfTestPlan plan(String parts, RunLine line, Map<String, String> environment) {
    if (!line.command().isEmpty()) {
      throw UserError.usage("--self-test runs scripts of its own; for yours, use --rehearse");
    }
    var allocation = Allocation.of(environment);
    int nodes = count(line, "--nnodes").or(() -> allocation.map(Allocation::nodes)).orElse(1);
    var nodeRank = count(line, "--node-rank").or(() -> allocation.map(Allocation::nodeRank));
    var name = line.value("--name").or(() -> allocation.map(Allocation::runName));
    if (nodes > 1 && (name.isEmpty() || nodeRank.isEmpty())) {
      throw UserError.usage(
          "outside Slurm and Kubernetes, the nodes of a self-test need --name and --node-rank");
    }
    var place =
        line.value("--checkpoints")
            .orElseThrow(() ->
                UserError.usage("--self-test needs --checkpoints: the location that it is to try"));
    var launch =
        name.orElseGet(() -> "" + System.nanoTime())
            + environment.getOrDefault("MUSTER_LAUNCH", "")
            + environment.getOrDefault("SLURM_RESTART_COUNT", "");
    return new SelfTestPlan(
        "self-test-%08x".formatted(launch.hashCode()),
        Storages.absolute(place),
        nodes,
        nodeRank.orElse(0) == 0,
        count(line, "--nproc-per-node").orElse(0),
        line.only(FORWARDED_FLAGS).flags(),
        parts.isEmpty()
            ? List.of(Part.values())
            : Arrays.stream(parts.split(",")).map(SelfTestLine::part).distinct().sorted().toList());
  }

  /** Returns a flag's number, or the maximum of a range. */
  private static Optional<Integer> count(RunLine line, String flag) {
    var value = line.value(flag).filter(text -> !text.matches("auto|gpu"));
    if (value.isPresent() && !value.get().matches("(\\d+:)?\\d{1,6}")) {
      throw UserError.usage("%s must be a number: actual=%s".formatted(flag, value.get()));
    }
    return value.map(text -> Integer.valueOf(text.replaceFirst(".*:", "")));
  }

  private static Part part(String word) {
    var partNames = Arrays.stream(Part.values()).map(Part::word).toList();
    if (!partNames.contains(word)) {
      throw UserError.usage(
          "bad part of --self-test: expected=%s actual=%s".formatted(partNames, word));
    }
    return Part.values()[partNames.indexOf(word)];
  }
}
