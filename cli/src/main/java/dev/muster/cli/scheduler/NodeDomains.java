package dev.muster.cli.scheduler;

import java.util.Arrays;
import java.util.List;
import java.util.Map;

/** The racks, switches or zones around this node, as its environment names them. Pure. */
public final class NodeDomains {
  /** Holds the domains, outermost first, such as {@code spine-1/rack-3}. */
  public static final String VARIABLE = "MUSTER_DOMAINS";

  /** Names the machine of a pod. It is the narrowest domain, by which a run keeps off that host. */
  public static final String HOST_VARIABLE = "MUSTER_KUBERNETES_NODE";

  private NodeDomains() {}

  /**
   * Returns the domains, outermost first; none if nothing names them.
   *
   * @param askSlurm false where the user has numbered the nodes, since switches would reorder them
   */
  public static List<String> of(Map<String, String> variables, boolean askSlurm) {
    var named =
        variables.getOrDefault(VARIABLE, "") + "/" + variables.getOrDefault(HOST_VARIABLE, "");
    if (!named.strip().equals("/") || !askSlurm) {
      return Arrays.stream(named.split("/")).map(String::strip).filter(s -> !s.isEmpty()).toList();
    }
    // The address ends with the node's name, which may contain dots. The pattern counts the levels.
    var pattern = variables.getOrDefault("SLURM_TOPOLOGY_ADDR_PATTERN", "");
    var address = variables.getOrDefault("SLURM_TOPOLOGY_ADDR", "").split("\\.", -1);
    int levels = pattern.isEmpty() ? address.length : pattern.split("\\.", -1).length;
    return List.of(address).subList(0, Math.min(levels, address.length) - 1);
  }
}
