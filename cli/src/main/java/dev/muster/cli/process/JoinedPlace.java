package dev.muster.cli.process;

import dev.muster.cli.ExitCodes;
import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.cli.rendezvous.Outcome;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.NodeLine;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * The place of a node that joins the first node of its run by an address: a node without a master.
 * Its agent shows the ranks' output, and the agent's exit code is the command's. Only the agent
 * learns the run's name and folder, so this place has a temporary folder for the node's line.
 */
public final class JoinedPlace implements RunPlace {
  private final RunFolder folder;
  private final NodeId node;
  private final NodeLine line;
  private final List<String> command;
  private boolean hasStarted;

  /**
   * Starts nothing yet.
   *
   * @param command the agent's command line, to which the node's own flags are added
   */
  public JoinedPlace(NodeId node, NodeLine line, List<String> command) throws IOException {
    this.folder = new RunFolder(Files.createTempDirectory("muster-line"));
    this.node = node;
    this.line = line;
    this.command = List.copyOf(command);
  }

  @Override
  public RunFolder folder() {
    return folder;
  }

  @Override
  public String name() {
    return "node " + node;
  }

  @Override
  public void arrange(NodeProcesses processes) throws IOException {
    if (processes.agents().isEmpty()) {
      processes.startAgent(node, this::prepareAgent, null);
    }
  }

  /** The line is written for every start, because hosts clear their temporary files. */
  private List<String> prepareAgent() throws IOException {
    var file = RunFolder.complete(folder.root()).root().resolve("line.json");
    RunFiles.write(file, line);
    var words = new ArrayList<>(command);
    words.addAll(List.of("--node", node.name(), "--line", file.toString()));
    if (hasStarted) {
      words.add("--rejoin");
    }
    hasStarted = true;
    return words;
  }

  @Override
  public Optional<Ending> ending(NodeProcesses processes, Phase phase, int signal) {
    var agent = processes.agents().getFirst();
    if (!agent.gone()) {
      return Optional.empty();
    }
    int exitCode = signal == 0 ? agent.exitValue() : ExitCodes.signal(signal);
    return Optional.of(new Ending(exitCode, null, List.of()));
  }

  @Override
  public Optional<Standing> standing(NodeProcesses processes) {
    return Optional.of(new Standing(true, false, false, true, false));
  }

  @Override
  public OptionalLong cleanUp(Outcome outcome) throws IOException {
    LeftoverSnapshots.delete(folder.root(), _ -> true);
    return OptionalLong.empty();
  }

  @Override
  public List<String> farewell(Parting parting, NodeProcesses processes, OptionalLong kept) {
    return List.of(name() + " was killed; the same command joins the run again");
  }
}
