package dev.muster.cli.process;

import dev.muster.cli.ExitCodes;
import dev.muster.cli.UserError;
import dev.muster.cli.process.RunPlace.MasterFate;
import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.cli.rendezvous.NodeAddress;
import dev.muster.cli.rendezvous.NodeStatus;
import dev.muster.cli.rendezvous.Outcome;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.run.SeatStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;

/** The seat that a node holds in one round, and its master's last status. Not thread-safe. */
final class MasterSeat {
  private final RunFolder folder;
  private final long round;
  private final String seat;
  private boolean hadLeader;
  private boolean journalLost;
  private boolean hasLeader;
  private Progress progress = Progress.NONE;
  private String console = "";

  MasterSeat(RunFolder folder, long round, String seat) {
    this.folder = folder;
    this.round = round;
    this.seat = seat;
  }

  /** Returns the command of the seat's master. */
  List<String> command(NodeAddress own) {
    return JavaCommand.master(
        folder,
        "master",
        "--run-dir",
        folder.root().toString(),
        "--seat",
        seat,
        "--epoch",
        "" + round,
        "--listen",
        own.master(),
        "--attached");
  }

  boolean serves(long wantedRound, String wantedSeat) {
    return round == wantedRound && seat.equals(wantedSeat);
  }

  /** Reads the master's status, progress and console address. */
  void read(MasterService master) throws IOException {
    hasLeader =
        master.alive()
            && SeatStatus.read(folder)
                .filter(status -> status.pid() == master.pid() && !status.leader().isEmpty())
                .isPresent();
    hadLeader |= hasLeader;
    progress = new RunReader(folder).progress();
    if (Files.exists(folder.remoteConsole())) {
      console = Files.readString(folder.remoteConsole()).strip();
    }
  }

  /** Returns whether the seat's master knows a leader. */
  boolean hasLeader() {
    return hasLeader;
  }

  /**
   * Without its journal, no master can continue in this round, and the rendezvous begins another.
   */
  MasterFate fateOf(MasterService master) {
    if (master.exitValue() == ExitCodes.USAGE) {
      throw UserError.usage("the master refuses the run; " + master.lastWords());
    }
    journalLost |=
        master.exitValue() == SeatStatus.SUPERSEDED
            || hadLeader && !Files.exists(folder.journalOfRound(round));
    return journalLost ? MasterFate.AWAIT : MasterFate.RESTART;
  }

  /** Returns the status that this node announces to the other nodes. */
  NodeStatus status(Phase phase, Outcome outcome, boolean over) {
    boolean ending = over || hasLeader && progress.state() == RunState.DRAINING;
    return new NodeStatus(
        phase,
        round,
        hasLeader,
        journalLost,
        outcome,
        ending,
        console,
        progress.step(),
        folder.root().toString());
  }
}
