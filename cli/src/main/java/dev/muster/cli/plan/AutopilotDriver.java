package dev.muster.cli.plan;

import dev.muster.cli.attach.MasterConnection;
import dev.muster.master.jmx.OperationResult;
import dev.muster.planner.run.Autopilot;
import dev.muster.planner.run.AutopilotChange;
import dev.muster.protocol.job.Settings;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.run.SeatStatus;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;

/** Shows the autopilot how a run stands, and asks its master for what it decides. */
public final class AutopilotDriver {
  private static final long EVERY_MS = TimeUnit.SECONDS.toMillis(5);

  private final RunFolder folder;
  private final Settings job;
  private final Autopilot pilot;
  private final Consumer<String> screen;
  private Progress before = Progress.NONE;

  /** Creates a driver for a run whose master is on this host. */
  public AutopilotDriver(RunFolder folder, Settings job, Autopilot pilot, Consumer<String> screen) {
    this.folder = folder;
    this.job = job;
    this.pilot = pilot;
    this.screen = screen;
  }

  /** Returns at once; ends with the run or this process. */
  public void start() {
    Thread.ofPlatform().daemon().name("autopilot").start(this::fly);
  }

  private void fly() {
    try {
      while (RunFiles.read(folder.result(), Result.class).isEmpty()) {
        var now = RunFiles.read(folder.progress(), Progress.class).orElse(Progress.NONE);
        look(leads() ? now : Progress.NONE);
        Thread.sleep(EVERY_MS);
      }
    } catch (IOException e) {
      screen.accept("auto: no change, cannot read the run folder: " + e.getMessage());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /** Every node of a named run has an autopilot, and only that beside the leader acts. */
  private boolean leads() throws IOException {
    return SeatStatus.read(folder).map(seat -> seat.seat().equals(seat.leader())).orElse(true);
  }

  private void look(Progress now) {
    var last = before;
    before = now;
    long steps = now.step() - last.step();
    double seconds = (now.updatedEpochMillis() - last.updatedEpochMillis()) / 1e3;
    boolean trains = now.state() == RunState.RUNNING && !now.ranks().isEmpty();
    if (!trains || now.generation() != last.generation() || steps <= 0 || seconds <= 0) {
      return;
    }
    pilot
        .see(
            new Autopilot.Seen(
                now.updatedEpochMillis() / 1e3,
                now.generation(),
                now.step(),
                now.workersWanted(),
                now.spares(),
                now.places(),
                now.recoveries(),
                StepProfileReader.of(now, seconds / steps, job)))
        .ifPresent(this::ask);
  }

  private void ask(AutopilotChange change) {
    try { // the master's event says what changes, and why
      var master = RunFiles.read(folder.master(), MasterFile.class);
      if (master.isPresent()) {
        try (var connection = MasterConnection.attach(master.get().pid())) {
          var answer = ask(connection, change);
          if (!answer.accepted()) {
            pilot.refused();
            screen.accept("auto: no change: " + answer.message());
          }
        }
      }
    } catch (IOException e) {
      pilot.refused();
      screen.accept("auto: no change, the master does not answer: " + e.getMessage());
    }
  }

  private static OperationResult ask(MasterConnection master, AutopilotChange change)
      throws IOException {
    var reason = "auto: " + change.reason();
    return switch (change) {
      case AutopilotChange.Resize size -> master.resize(size.workers(), size.spares(), reason);
      case AutopilotChange.LeaveOut slow -> rest(master, slow.nodes(), true, reason);
      case AutopilotChange.TakeBack back -> rest(master, back.nodes(), false, reason);
    };
  }

  /** Accepted if it was for any of them: then something has changed, which is to be judged. */
  private static OperationResult rest(
      MasterConnection master, List<String> nodes, boolean on, String reason) throws IOException {
    OperationResult best = null;
    for (var node : nodes) {
      var answer = master.rest(node, on, reason);
      best = best == null || answer.accepted() ? answer : best;
    }
    return best;
  }
}
