package dev.muster.worker.preload;

import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * The environment that an agent gives a rank, in two parts. Pure.
 *
 * @param common the variables that all ranks of an agent share; libraries may read them as they are
 *     loaded
 * @param ofOne the variables that differ between ranks, or between starts
 */
record RankVariables(Map<String, String> common, Map<String, String> ofOne) {
  private static final Set<String> OF_ONE =
      Set.of(
          "RANK",
          "LOCAL_RANK",
          "WORLD_SIZE",
          "LOCAL_WORLD_SIZE",
          "GROUP_RANK",
          "GROUP_WORLD_SIZE",
          "ROLE_RANK",
          "ROLE_WORLD_SIZE",
          "MASTER_ADDR",
          "MASTER_PORT",
          "CUDA_VISIBLE_DEVICES",
          "HIP_VISIBLE_DEVICES",
          "TORCHELASTIC_RESTART_COUNT",
          "TORCHELASTIC_ERROR_FILE",
          "TORCHELASTIC_USE_AGENT_STORE",
          "MUSTER_WORKER",
          "MUSTER_TOKEN",
          "MUSTER_PLAIN",
          "MUSTER_GENERATION");

  /**
   * A spare waits before it uses one of these variables, which differ between two starts of a rank.
   */
  static final Set<String> OF_ONE_START =
      Set.of(
          "MASTER_ADDR",
          "MASTER_PORT",
          "TORCHELASTIC_RESTART_COUNT",
          "TORCHELASTIC_ERROR_FILE",
          "TORCHELASTIC_USE_AGENT_STORE",
          "MUSTER_WORKER",
          "MUSTER_TOKEN",
          "MUSTER_PLAIN");

  /** Before its restart a spare learns from this variable only that it is not the first start. */
  private static final String GENERATION = "MUSTER_GENERATION";

  static RankVariables of(Map<String, String> environment) {
    var common = new TreeMap<>(environment);
    var ofOne = new TreeMap<>(environment);
    common.keySet().removeAll(OF_ONE);
    ofOne.keySet().retainAll(OF_ONE);
    return new RankVariables(common, ofOne);
  }

  /** Returns the variables that a shared module must not read at import. */
  Set<String> watched(PythonCommand command) {
    var watched = new TreeSet<>(ofOne.keySet());
    if (command.launched()) {
      OF_ONE.stream().filter(name -> !name.endsWith("_VISIBLE_DEVICES")).forEach(watched::add);
    }
    return watched;
  }

  /** Returns the variables that a spare gets only at the restart. */
  Map<String, String> ofOneStart() {
    var late = new TreeMap<>(ofOne);
    late.keySet().removeIf(name -> !OF_ONE_START.contains(name) && !name.equals(GENERATION));
    return late;
  }

  /** Returns the initial variables of a spare for the next start of this rank. */
  Map<String, String> forSpare() {
    var early = new TreeMap<>(ofOne);
    early.replaceAll((name, value) -> name.matches("MUSTER_(WORKER|TOKEN|PLAIN)") ? "" : value);
    early.computeIfPresent(GENERATION, (_, now) -> Long.toString(Long.parseLong(now) + 1));
    early.put("MUSTER_SPARE", "1");
    return early;
  }

  /** Whether a spare that was made after the other start can serve this start. */
  boolean sameRankAs(RankVariables other) {
    return common.equals(other.common)
        && ofOne.keySet().equals(other.ofOne.keySet())
        && ofOne.entrySet().stream()
            .filter(variable -> !ofOneStart().containsKey(variable.getKey()))
            .allMatch(variable -> variable.getValue().equals(other.ofOne.get(variable.getKey())));
  }

  /** How many bytes the variables of {@code ofOne} take in the memory of a process. */
  int bytes() {
    return ofOne.entrySet().stream()
        .mapToInt(e -> (e.getKey() + e.getValue()).getBytes(StandardCharsets.UTF_8).length + 2)
        .sum();
  }
}
