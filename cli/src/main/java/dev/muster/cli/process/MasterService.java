package dev.muster.cli.process;

import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Optional;
import java.util.function.Consumer;

/** A master, which takes requests on its standard input: see {@link ServiceCommands#master}. */
final class MasterService extends Service {
  private String stop; // null: the run is to continue

  /** Starts the master. */
  MasterService(Command command, Path log, RestartLimit limit, Runnable onExit) throws IOException {
    super(command, log, limit, onExit);
    launch(ProcessBuilder.Redirect.PIPE);
  }

  /**
   * Replaces a master that has died. The workers train on under their lease, and the next master
   * takes them over. Does not wait for the new master, as a signal may come meanwhile; a master
   * that fails to start counts as another death.
   *
   * @return false if the master has died too often
   */
  boolean restart(Consumer<String> say) throws IOException {
    if (!takeRestart()) {
      say.accept("the master " + death() + ": not restarting it; " + lastWords());
      return false;
    }
    say.accept("the master " + death() + ": restarting it while the workers keep training");
    launch(ProcessBuilder.Redirect.PIPE);
    if (stopping()) {
      tell(stop);
    }
    return true;
  }

  /**
   * Asks that the whole run saves its step and ends; the result comes in {@code result.json}.
   *
   * @param signal the signal that asks the ranks of an unmanaged command to end; 0: the default
   */
  void stopRun(int signal) {
    stop = signal == 0 ? "stop" : "stop " + signal;
    tell(stop);
  }

  boolean stopping() {
    return stop != null;
  }

  /** Returns where the newest process accepts agents; empty until it does. */
  Optional<MasterFile> listening(RunFolder folder) throws IOException {
    return RunFiles.read(folder.master(), MasterFile.class).filter(file -> file.pid() == pid());
  }

  /**
   * Asks one of several masters to exit and leave the run to the other masters; a leader hands over
   * first. The master of {@code muster master} takes the end of its input for the death of that
   * command.
   */
  void dismiss() {
    if (isShown()) {
      terminate();
    } else {
      closeInput();
    }
  }
}
