package dev.muster.master.console;

import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.master.jmx.MusterBeans;
import dev.muster.master.jmx.Operator;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFolder;
import java.util.function.Supplier;

/** A record and its console, which get a master's reports on the test's thread and clock. */
final class KeptRun {
  private final RecordKeeper keeper;
  private final ConsoleOutlet outlet;

  KeptRun(
      RunFolder folder,
      JobSpec job,
      Supplier<MasterSnapshot> master,
      Operator operator,
      Supplier<MusterBeans> beans)
      throws Exception {
    keeper = new RecordKeeper(folder, job, () -> true);
    keeper.begin();
    outlet = new ConsoleOutlet(folder, keeper, master, operator, beans);
  }

  void event(Event event) {
    keeper.event(event);
    outlet.event(event);
  }

  void progress(Progress report) {
    outlet.progress(keeper.progress(report, report.updatedEpochMillis()));
  }

  void result(Result end) throws Exception {
    outlet.result(keeper.result(end));
  }

  Console.Shown newest() {
    return outlet.newest();
  }

  void close() {
    outlet.close();
    keeper.close();
  }
}
