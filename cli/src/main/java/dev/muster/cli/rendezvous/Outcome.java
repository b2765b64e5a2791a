package dev.muster.cli.rendezvous;

import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunState;

/**
 * How an attempt of a named run ended.
 *
 * @param exitCode the exit code of {@code muster run} on every node
 * @param node the name of the node that recorded it
 */
public record Outcome(int exitCode, String node, Result result) {
  /** Returns whether there is nothing left to train. */
  public boolean succeeded() {
    return result.state() == RunState.SUCCEEDED;
  }

  /** Returns whether the run stopped because all of its nodes had to leave, as after SIGTERM. */
  public boolean interrupted() {
    return exitCode != result.exitCode();
  }
}
