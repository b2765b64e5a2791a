package dev.muster.protocol.run;

import dev.muster.protocol.NodeId;
import java.io.IOException;
import java.util.Optional;

/**
 * Why a node has nothing more to do in a run, {@code agents/NODE.outcome}. Its agent writes the
 * file just before it exits, so that a supervisor does not take the exit code for a crash.
 *
 * @param runEnded true: the run is over; false: it continues, and its master rejected this node
 * @param exitCode the agent's exit code
 */
public record NodeOutcome(boolean runEnded, int exitCode, String reason) {
  private static final int FIRST_SIGNAL_CODE = 129;

  /** Returns what the node's newest agent left; empty while it runs, and if it left or died. */
  public static Optional<NodeOutcome> read(RunFolder folder, NodeId node) throws IOException {
    return RunFiles.read(folder.outcome(node), NodeOutcome.class);
  }

  /** Returns the line with which the node's command ends. */
  public String sentence() {
    if (!runEnded) {
      return "this node cannot join the run: " + reason;
    }
    if (exitCode == 0) {
      return "the run succeeded: " + reason;
    }
    var how = exitCode >= FIRST_SIGNAL_CODE ? "was stopped" : "failed";
    return "the run %s (exit code %d): %s".formatted(how, exitCode, reason);
  }
}
