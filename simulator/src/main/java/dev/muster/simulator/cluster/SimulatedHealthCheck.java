package dev.muster.simulator.cluster;

import dev.muster.protocol.message.ToMaster;
import dev.muster.worker.agent.AgentEvent;

/** Matrix products on a modelled host, and a sum with another one. */
final class SimulatedHealthCheck {
  private static final long PRODUCTS_NS = 100_000_000;
  private static final long PRODUCT_NS = 1_000_000; // at full speed
  private static final long EXCHANGE_NS = 20_000_000;
  private static final long UNREACHED_NS = 6_000_000_000L; // as production gives one up

  private SimulatedHealthCheck() {}

  static void play(SimulatedNode node, SimulatedNode partner, long trial) {
    boolean reached = partner.up() && node.connects(partner);
    node.later(
        PRODUCTS_NS + (reached ? EXCHANGE_NS : UNREACHED_NS),
        () ->
            node.tell(
                new AgentEvent.NodeTried(
                    new ToMaster.NodeTried(
                        node.id(),
                        trial,
                        (long) (PRODUCT_NS / node.speed()),
                        true,
                        reached ? EXCHANGE_NS : 0,
                        reached ? "" : "Connect timed out"))));
  }
}
