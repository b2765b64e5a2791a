package dev.muster.simulator.check;

import dev.muster.protocol.core.Observation;
import java.util.HashMap;
import java.util.Map;

/**
 * Where the master gives a node up because its host does not answer others, the host was down or
 * cut off a moment ago: no false verdict, however late its beats are.
 */
final class GoneAreGone extends Invariant {
  private static final long MOMENT_NS = 2_000_000_000; // from a knock to what follows from it

  /** Whether others reach a host. */
  private static final class Reach {
    private int hindrances; // a host may be cut off in several ways at once
    private long reachedAgainNs = Long.MIN_VALUE;
    private boolean hasLostAgent; // by going down since that agent registered
  }

  private final Map<String, Reach> hosts = new HashMap<>();

  private void changed(long nowNs, int node, boolean reached) {
    var host = hosts.computeIfAbsent("n" + node, _ -> new Reach());
    host.hindrances = Math.max(0, host.hindrances + (reached ? -1 : 1));
    host.reachedAgainNs = reached ? nowNs : host.reachedAgainNs;
  }

  @Override
  public void hostUp(long nowNs, int node) {
    changed(nowNs, node, true);
  }

  @Override
  public void hostDown(long nowNs, int node) {
    changed(nowNs, node, false);
    hosts.get("n" + node).hasLostAgent = true;
  }

  @Override
  public void reachable(long nowNs, int node, boolean now) {
    changed(nowNs, node, now);
  }

  @Override
  public void noted(long nowNs, Observation observation) {
    var node = String.valueOf(observation.fields().get("node"));
    var host = hosts.get(node);
    if (observation.topic().equals("node.registered") && host != null) {
      host.hasLostAgent = false;
    } else if (observation.topic().equals("node.lost")
        && String.valueOf(observation.fields().get("reason")).contains("does not answer")) {
      if (host == null
          || !host.hasLostAgent
              && host.hindrances == 0
              && nowNs - host.reachedAgainNs > MOMENT_NS) {
        violated(nowNs, "declared dead although other nodes reach its host: node=" + node);
      }
    }
  }
}
