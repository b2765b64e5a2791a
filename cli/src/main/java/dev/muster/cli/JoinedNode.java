package dev.muster.cli;

import dev.muster.cli.process.Interrupts;
import dev.muster.cli.process.JavaCommand;
import dev.muster.cli.process.OutOfMemory;
import dev.muster.cli.torchrun.RendezvousEndpoint;
import dev.muster.protocol.job.NodeLine;
import dev.muster.protocol.run.RunFiles;
import dev.muster.worker.link.OwnAddress;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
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
   * @param own the job as this node's line describes it
   * @param keys the configuration keys that the command line sets
   */
  static int follow(RendezvousEndpoint meeting, JobFile own, Set<String> keys)
      throws IOException, InterruptedException {
    Preflight.programThere(own);
    var line = NodeLine.of(own.settings(), keys);
    var folder = Files.createTempDirectory("muster-line");
    var file = folder.resolve("line.json");
    try {
      RunFiles.write(file, line);
      return follow(meeting, line.ranks() + own.spec().spares(), file);
    } finally {
      Files.deleteIfExists(file);
      Files.deleteIfExists(folder);
    }
  }

  private static int follow(RendezvousEndpoint meeting, int slots, Path line)
      throws IOException, InterruptedException {
    var at = new HostPort(meeting.host(), meeting.port());
    var command = new ArrayList<>(List.of("setsid")); // a Ctrl-C reaches it through this command
    command.addAll(
        JavaCommand.encryptingService(
            "agent", "--join", at.text(), "--slots", "" + slots, "--node", name(meeting)));
    command.addAll(List.of("--line", line.toString()));
    command.replaceAll(word -> word.equals(JavaCommand.SPEAKS) ? JavaCommand.WARNS : word);
    var memory = new OutOfMemory();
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
    var remark = memory.remark(agent.exitValue());
    if (!remark.isEmpty()) {
      System.err.println("the agent of this node was killed" + remark);
    }
    return signal == 0 ? agent.exitValue() : ExitCodes.signal(signal);
  }

  /** Nodes are ranked by their names. */
  private static String name(RendezvousEndpoint meeting) {
    return meeting.rank() == null ? OwnAddress.name() : "n" + meeting.rank();
  }
}
