package dev.muster.benchmarks.console;

import dev.muster.master.console.ConsoleOutlet;
import dev.muster.master.console.RecordKeeper;
import dev.muster.master.jmx.MusterBeans;
import dev.muster.master.jmx.Operator;
import dev.muster.master.report.RunFolderOutlet;
import dev.muster.master.report.RunReport;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.TimeUnit;

/**
 * Publishes the reports of a {@link MadeUpFleet} to the same outlets and as often as a master does.
 * Arguments: run folder, number of nodes, age of the run in days. Ends with its standard input.
 */
public final class ServedRun {
  private static final long EVERY_MS = 500; // as often as a master polls its nodes
  private static final int LOSS_EVERY = 40; // polls: far more often than in any fleet

  private ServedRun() {}

  /** Serves the run until standard input is closed. */
  public static void main(String[] arguments) throws Exception {
    Thread.ofPlatform().daemon().start(ServedRun::endWithInput);
    var folder = RunFolder.create(Path.of(arguments[0]));
    var fleet = new MadeUpFleet(Integer.parseInt(arguments[1]));
    fleet.past(folder, System.currentTimeMillis(), Long.parseLong(arguments[2]));
    var job = JobSpecReader.read(List.of(), Map.of()).job();
    var beans = ManagementFactory.getPlatformMBeanServer();
    var keeper = new RecordKeeper(folder, job, () -> true);
    var report =
        new RunReport(
            keeper,
            List.of(
                new RunFolderOutlet(folder),
                new ConsoleOutlet(
                    folder,
                    keeper,
                    fleet::master,
                    new RefusingOperator(),
                    () -> new MusterBeans(beans, new RefusingOperator()))),
            result -> result);
    for (int poll = 1; ; poll++) {
      if (poll % LOSS_EVERY == 0) {
        fleet.loses(System.currentTimeMillis()).forEach(report::relay);
      }
      report.publish(fleet.progress(EVERY_MS));
      TimeUnit.MILLISECONDS.sleep(EVERY_MS);
    }
  }

  private static void endWithInput() {
    try {
      while (System.in.read() >= 0) {
        // the parent process is alive
      }
    } catch (IOException gone) {
      // the parent process has ended
    }
    Runtime.getRuntime().halt(0);
  }

  /** Refuses every action, since the benchmark's viewers only read. */
  private static final class RefusingOperator implements Operator {
    @Override
    public void stop(String job, long generation, String reason) {
      throw new UnsupportedOperationException("stop");
    }

    @Override
    public CompletionStage<Answer> checkpoint(String reason) {
      return CompletableFuture.completedStage(new Answer(false, "this run is made up"));
    }
  }
}
