package dev.muster.master.job.group;

import dev.muster.master.health.NodeHealthChecks;
import dev.muster.master.health.NodeHealthChecks.Flaw;
import dev.muster.master.health.NodeHealthChecks.Slowness;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.ToMaster;
import java.util.Map;

/** Tells people what the trial of a node has shown, and what they can do. */
final class HealthCheckReports {
  private static final String WRONG =
      "a matrix product was wrong, so its processor or its memory is broken";

  private HealthCheckReports() {}

  /** All nodes were tried before the first group. */
  static void all(NodeHealthChecks trials, long tookNs, Effects<JobEvent> fx) {
    var typical = trials.typical();
    String text =
        ("%d machines were tried in %.2f s: a matrix product takes %.1f ms,"
                + " a sum with another node %.1f ms (medians)")
            .formatted(
                trials.size(), tookNs / 1e9, typical.workNs() / 1e6, typical.exchangeNs() / 1e6);
    fx.note("nodes.tried", text);
  }

  /** What was measured. */
  static String what(Slowness slow) {
    return "%s takes %.1f ms there, %.1f ms elsewhere (median)"
        .formatted(
            slow.exchange() ? "a sum with another node" : "a matrix product",
            slow.ns() / 1e6,
            slow.othersNs() / 1e6);
  }

  static void slow(Node node, Slowness slow, Effects<JobEvent> fx) {
    String cure =
        slow.exchange()
            ? "look at its network card, cable and switch port"
            : "look at its clock rate and temperature, and at what else runs there";
    note("node.slow", node, "is slow: " + what(slow) + "; each step waits for it; " + cure, fx);
  }

  /**
   * It is left out.
   *
   * @param problem as the node says it; empty: it says nothing
   */
  static void unfit(Node node, Flaw flaw, String problem, Effects<JobEvent> fx) {
    String text =
        flaw == Flaw.WRONG
            ? WRONG + "; test both, then start its agent again"
            : "it exchanges data with none of the others (%s); look at its network, or name"
                    .formatted(problem)
                + " another address: muster agent --address; it is tried again";
    note("node.unfit", node, "is left out: " + text, fx);
  }

  /** It takes part all the same. */
  static void busy(Node node, Effects<JobEvent> fx) {
    String text =
        "did not end its trial within %d s, and takes part untried: see what keeps it busy"
            .formatted(HealthCheckRound.ANSWER_NS / 1_000_000_000L);
    note("node.busy", node, text, fx);
  }

  /** Its ranks train: what they hold is saved first, as when its user ends it. */
  static void leaves(Node node, Effects<JobEvent> fx) {
    var leaving = new ToMaster.Leaving(node.id, WRONG);
    fx.timer("unfit/" + node.id, 0, new JobEvent.FromAgent(node.id, leaving));
  }

  static void well(Node node, Effects<JobEvent> fx) {
    note("node.fit", node, "has passed its trial: it can take part", fx);
  }

  private static void note(String kind, Node node, String text, Effects<JobEvent> fx) {
    fx.note(
        new Observation(
            kind, "node %s %s".formatted(node.id, text), Map.of("node", node.id.name())));
  }

  /** Whom the job goes on without. */
  static String remark(NodeId node, Flaw flaw) {
    String why = flaw == Flaw.WRONG ? WRONG : "it exchanges data with none of the others";
    return " without [%s]: %s".formatted(node, why);
  }
}
