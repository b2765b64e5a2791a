package dev.muster.cli.process;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.RunFolder;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;

/** How the two services of a run are started; the only place that knows. Tests start stand-ins. */
public interface ServiceCommands {
  /**
   * Contract of the process: writes {@code master.json} once it accepts agents, {@code result.json}
   * at the end of the job and then exits; a line {@code stop} or the end of its standard input is a
   * request to stop gracefully; the number of a signal may follow the word, which the ranks of a
   * plain command are to hear.
   *
   * @param port 0 for any
   */
  List<String> master(RunFolder folder, String host, int port);

  /**
   * Contract of the process: ends by itself once the master says so or its lease is over for good.
   */
  List<String> agent(RunFolder folder, NodeId node, int slots, String host, int port);

  /** Returns the commands for agents that share this host. */
  static ServiceCommands own() {
    return new Own(false);
  }

  /**
   * {@code muster master} and {@code muster agent} of this very program.
   *
   * @param apart whether each agent stands for a host of its own
   */
  record Own(boolean apart) implements ServiceCommands {
    @Override
    public List<String> master(RunFolder folder, String host, int port) {
      var root = folder.root().toString();
      return JavaCommand.master(
          folder, "master", "--run-dir", root, "--listen", host + ":" + port, "--attached");
    }

    @Override
    public List<String> agent(RunFolder folder, NodeId node, int slots, String host, int port) {
      var words = new ArrayList<>(List.of("agent", "--run-dir", folder.root().toString()));
      words.addAll(List.of("--join", host + ":" + port, "--secret", folder.secret().toString()));
      words.addAll(List.of("--slots", "" + slots, "--node", node.name(), "--quiet"));
      if (apart) {
        words.addAll(List.of("--host", node.name()));
      }
      var arguments = words.toArray(String[]::new);
      return Files.exists(folder.authority())
          ? JavaCommand.encryptingService(arguments)
          : JavaCommand.localAgent(folder, arguments);
    }
  }
}
