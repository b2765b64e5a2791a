package dev.muster.cli;

import dev.muster.cli.process.Interrupts;
import dev.muster.cli.process.JavaCommand;
import dev.muster.cli.torchrun.RendezvousEndpoint;
import dev.muster.worker.link.OwnAddress;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * {@code muster run} on a node whose job has its master on another one: an agent in the foreground,
 * with the ranks' output.
 */
final class JoinedNode {
  private static final long POLL_NS = TimeUnit.MILLISECONDS.toNanos(100);

  private JoinedNode() {}

  /**
   * Until the job is over or a signal; the exit code.
   *
   * @param ranks of this node
   */
  static int follow(RendezvousEndpoint meeting, int ranks)
      throws IOException, InterruptedException {
    var at = new HostPort(meeting.host(), meeting.port());
    var command = new ArrayList<>(List.of("setsid")); // a Ctrl-C reaches it through this command
    command.addAll(
        JavaCommand.encryptingService(
            "agent", "--join", at.text(), "--slots", "" + ranks, "--node", name(meeting)));
    command.replaceAll(word -> word.equals(JavaCommand.SPEAKS) ? JavaCommand.WARNS : word);
    var agent = new ProcessBuilder(command).inheritIO().start();
    var interrupts = Interrupts.install();
    int signal = 0;
    while (!agent.waitFor(POLL_NS, TimeUnit.NANOSECONDS)) {
      int next = interrupts.await(1);
      if (next != 0) {
        signal = next;
        agent.destroy(); // it leaves the job in order; a second time it ends at once
      }
    }
    return signal == 0 ? agent.exitValue() : ExitCodes.signal(signal);
  }

  /** Nodes are ranked by their names. */
  private static String name(RendezvousEndpoint meeting) {
    return meeting.rank() == null ? OwnAddress.name() : "n" + meeting.rank();
  }
}
