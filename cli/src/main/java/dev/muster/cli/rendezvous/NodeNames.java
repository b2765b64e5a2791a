package dev.muster.cli.rendezvous;

import dev.muster.cli.UserError;
import dev.muster.cli.rendezvous.Announcement.Phase;
import java.io.IOException;

/**
 * Gives a node a name that no living process of its run has. A name that is free again is used
 * again, because the node's run folder and snapshots go by it.
 */
public final class NodeNames {
  private static final long RETRY_MS = 200;

  /** Leaves room for a suffix within the 64 characters of a node's name. */
  private static final int LENGTH_MAX = 60;

  private NodeNames() {}

  /** Returns the name that a node takes if it is free. */
  public static String preferred(String wanted) {
    var name = wanted.replaceAll("[^\\w.-]|^[.-]", "_");
    return name.substring(0, Math.min(name.length(), LENGTH_MAX));
  }

  /**
   * Takes the wanted name, or that name with {@code -2}, {@code -3} and so on.
   *
   * @param several whether the job has room for several nodes, which may then share a host
   * @throws UserError if the job has one node, and it is running
   */
  public static NodeAddress claim(
      RendezvousStore store, NodeProbe probe, String wanted, String launch, boolean several)
      throws IOException, InterruptedException {
    var base = preferred(wanted);
    for (int number = 1; ; ) {
      var own = probe.as(number == 1 ? base : base + "-" + number, launch);
      var former = store.claimOf(own.name());
      var user = former.node() == null ? null : NodeProbe.ask(former.node());
      if (user == null || !user.reached() || user.phase() == Phase.LEFT) {
        if (store.claim(former, own)) {
          return own;
        }
      } else if (user.phase() == Phase.STOPPING) {
        Thread.sleep(RETRY_MS);
      } else if (several || user.phase() == Phase.LEAVING) {
        number++;
      } else {
        throw UserError.usage(
            "the run is already running on this node: node=%s place=%s; muster status shows it"
                .formatted(own.name(), store.place()));
      }
    }
  }
}
