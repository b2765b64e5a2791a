package dev.muster.cli;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.Storages;
import dev.muster.worker.host.DeletedRun;
import dev.muster.worker.host.LocationTrace;
import dev.muster.worker.host.Rewind;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.function.Consumer;

/**
 * Keeps a named run from beginning again in a location that is not mounted. Such a location looks
 * like a deleted one, so the user has to confirm that the run is to start over.
 *
 * @param home {@code runs/NAME}
 */
record AbsentLocation(RunPointer pointer, Path home) {
  private static final Duration PAUSE = Duration.ofSeconds(1);
  private static final int POLLS_MAX = 30;

  /** Returns whether this host has saved a state of a run of which the location shows no trace. */
  boolean isAbsent() throws IOException {
    return hasStored()
        && pointer.open().isEmpty()
        && pointer.open().kept(Rewind.DONE).isEmpty()
        && new Catalog(Storages.open(pointer.place())).list().isEmpty()
        && !hasAgent();
  }

  /** A running run restores its files itself, and a second start gets another refusal. */
  private boolean hasAgent() throws IOException {
    for (var node : pointer.nodeFolders(home)) {
      if (DeletedRun.hasAgent(node)) {
        return true;
      }
    }
    return false;
  }

  private boolean hasStored() throws IOException {
    if (!RunPointer.read(home).filter(pointer::equals).isPresent()) {
      return false;
    }
    for (var node : pointer.nodeFolders(home)) {
      if (LocationTrace.hasStored(node, pointer.place())) {
        return true;
      }
    }
    return RunFiles.read(new RunFolder(home).result(), Result.class)
        .filter(result -> result.checkpointStep() > 0)
        .isPresent();
  }

  /** Waits for a mount that is late, and throws the {@link #refusal} if none appears. */
  void await(Consumer<String> say) throws IOException, InterruptedException {
    for (int poll = 0; isAbsent(); poll++) {
      if (poll == POLLS_MAX) {
        throw refusal();
      }
      if (poll == 0) {
        say.accept("waiting %d s for the run's checkpoints: %s".formatted(POLLS_MAX, advice()));
      }
      Thread.sleep(PAUSE);
    }
  }

  UserError refusal() {
    return UserError.refused("nothing was started, since it would begin at step 0: " + advice());
  }

  private String advice() {
    return "this host has trained the run, whose location %s is empty or missing now."
            .formatted(pointer.place())
        + " Mount it or put it back; or, to start over, run: "
        + CheckpointsRewindCommand.line(home.toString(), 0);
  }
}
