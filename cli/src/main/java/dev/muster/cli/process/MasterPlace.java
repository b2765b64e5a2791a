package dev.muster.cli.process;

import dev.muster.cli.ExitCodes;
import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * The place of {@code muster master}: a node without ranks. Its master shows the run, and the
 * master's exit code is the command's.
 */
public final class MasterPlace implements RunPlace {
  private final RunFolder folder;
  private final List<String> command;
  private final boolean hasOthers;
  private boolean isOver;

  /**
   * Starts nothing yet.
   *
   * @param command the master's command line
   * @param hasOthers whether the run has masters on other nodes
   */
  public MasterPlace(RunFolder folder, List<String> command, boolean hasOthers) {
    this.folder = folder;
    this.command = List.copyOf(command);
    this.hasOthers = hasOthers;
  }

  @Override
  public RunFolder folder() {
    return folder;
  }

  @Override
  public String name() {
    return "this master";
  }

  @Override
  public void arrange(NodeProcesses processes) throws IOException {
    if (processes.master().isEmpty()) {
      processes.startMaster(() -> command, null);
    }
  }

  /** A master that could not begin, has refused the run or was left alone has printed why. */
  @Override
  public MasterFate fateOf(MasterService master, Phase phase) throws IOException {
    isOver =
        master.exitValue() == ExitCodes.USAGE
            || master.exitValue() == ExitCodes.REQUEUE
            || master.listening(folder).isEmpty()
            || hasOthers && phase != Phase.PRESENT;
    return isOver ? MasterFate.AWAIT : MasterFate.RESTART;
  }

  @Override
  public Optional<Ending> ending(NodeProcesses processes, Phase phase, int signal) {
    return processes
        .master()
        .filter(master -> !master.alive() && (isOver || processes.result().isPresent()))
        .map(master -> new Ending(master.exitValue(), null, List.of()));
  }

  @Override
  public Optional<Standing> standing(NodeProcesses processes) {
    return Optional.of(new Standing(true, processes.result().isPresent(), false, hasOthers, false));
  }

  @Override
  public List<String> farewell(Parting parting, NodeProcesses processes, OptionalLong kept) {
    return List.of("this master has left the run; the same command starts it again");
  }
}
