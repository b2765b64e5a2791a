package dev.muster.master.scheduler;

import java.io.IOException;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/** Whether the ranks of two Slurm jobs reach each other; see SwitchType in slurm.conf(5). */
public final class SlurmFabric {
  private static final Pattern SWITCH = Pattern.compile("(?m)^SwitchType\\s*=\\s*switch/(\\w+)");
  private static final String OBSTACLE =
      "Slurm gives each job its own %s here (SwitchType=switch/%s), so the ranks of a requested"
          + " node could not reach the others; use --spare-nodes, or do without that path by %s=%s";

  private SlurmFabric() {}

  /**
   * Returns why a requested node would be outside the run's fabric, if it would.
   *
   * @param environment the user's variables
   * @throws IOException if Slurm cannot be asked
   */
  public static Optional<String> obstacle(Map<String, String> environment) throws IOException {
    return obstacle(new SlurmClients(environment), environment);
  }

  static Optional<String> obstacle(SlurmClients clients, Map<String, String> environment)
      throws IOException {
    var found = SWITCH.matcher(clients.run("scontrol", "show", "config"));
    var type = found.find() ? found.group(1) : "none";
    return switch (type) {
      case "hpe_slingshot" -> unless("NCCL_NET", "Socket", "Slingshot network", type, environment);
      case "nvidia_imex" ->
          unless("NCCL_MNNVL_ENABLE", "0", "channel for NVLink between nodes", type, environment);
      default -> Optional.empty();
    };
  }

  private static Optional<String> unless(
      String variable, String value, String what, String type, Map<String, String> environment) {
    return value.equalsIgnoreCase(environment.get(variable))
        ? Optional.empty()
        : Optional.of(OBSTACLE.formatted(what, type, variable, value));
  }
}
