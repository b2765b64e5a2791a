package dev.muster.master.console;

import dev.muster.master.jmx.JobMXBean.RankRow;
import dev.muster.master.jmx.MasterSnapshot.NodeRow;
import dev.muster.master.page.StandingText;
import dev.muster.master.page.Words;
import dev.muster.protocol.run.Condition;
import dev.muster.protocol.run.Outlook;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * An action that can work now, as the page and {@code muster top} offer it. Pure.
 *
 * @param target a worker or a node; empty for the whole run
 * @param question what the operator is to confirm, with the cost; empty if nothing can be lost
 */
public record Offer(String act, String target, String label, String question) {
  /** Returns the actions on the whole run. */
  public static List<Offer> ofRun(RunView view) {
    var offers = new ArrayList<Offer>();
    if (!isLive(view)) {
      return offers;
    }
    var outlook = view.job().outlook();
    if (outlook.canSave()) {
      offers.add(new Offer("save", "", "Save checkpoint", ""));
    }
    if (outlook.paused()) {
      offers.add(new Offer("resume", "", "Resume", ""));
    } else if (outlook.canPause()) {
      offers.add(new Offer("pause", "", "Pause…", "Pause the run after the current step?"));
    }
    var state =
        outlook.snapshotStep() == Outlook.NO_SNAPSHOTS
            ? "Muster saves no state of it."
            : "Its state goes to " + view.checkpointPlace() + ".";
    offers.add(new Offer("stop", "", "Stop…", "Stop the run at its next step? " + state));
    return offers;
  }

  /** Returns the replacement of a rank's process, if the rank has one in a running group. */
  public static Optional<Offer> ofRank(RunView view, RankRow rank) {
    if (!isLive(view) || !view.job().state().equals("RUNNING") || rank.pid() <= 0) {
      return Optional.empty();
    }
    return Optional.of(
        new Offer("replace", rank.worker(), "Replace…", "Kill rank " + rank.rank() + "?"));
  }

  /** Returns what {@link #ofRank} costs, which is the same for all ranks and changes each step. */
  public static String costOfRank(RunView view) {
    var job = view.job();
    return "It costs " + StandingText.costOfRank(job.standing(), job.outlook()) + ".";
  }

  /** Returns the slots of all nodes that are up. */
  public static int upSlots(RunView view) {
    return view.nodes().stream()
        .filter(node -> node.state().startsWith("U"))
        .mapToInt(NodeRow::slots)
        .sum();
  }

  /** Returns the drain of a node that is up. */
  public static Offer ofNode(RunView view, NodeRow node, int upSlots) {
    int others = upSlots - node.slots();
    var effect = "Training continues on the other nodes.";
    if (others == 0) {
      effect = "It is the only node, so the run ends.";
    } else if (others < view.job().minWorldSize()) {
      effect =
          "Training halts, since the run needs %s and the other nodes have room for %d."
              .formatted(Words.plural(view.job().minWorldSize(), "rank"), others);
    }
    return new Offer(
        "drain", node.node(), "Drain…", "Drain node %s? %s".formatted(node.node(), effect));
  }

  private static boolean isLive(RunView view) {
    return view.job() != null
        && view.result() == null
        && view.job().standing().condition() != Condition.NOT_ANSWERING;
  }
}
