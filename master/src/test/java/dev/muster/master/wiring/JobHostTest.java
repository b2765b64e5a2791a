package dev.muster.master.wiring;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.console.RecordKeeper;
import dev.muster.master.job.DrivenJob;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.report.RunReport;
import dev.muster.master.scheduler.SchedulerDesk;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFolder;
import dev.muster.worker.actor.Clock;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.BlockingDeque;
import java.util.concurrent.LinkedBlockingDeque;
import org.apache.pekko.actor.testkit.typed.javadsl.BehaviorTestKit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class JobHostTest {
  @Test
  void changeIsReportedByTheNextHealthCheck(@TempDir Path temp) throws IOException {
    var outlet = new RecordingOutlet(new LinkedBlockingDeque<>());
    var config = DrivenJob.plain(3, 3);
    var keeper = new RecordKeeper(RunFolder.create(temp.resolve("run")), config.job(), () -> true);
    var report = new RunReport(keeper, List.of(outlet), result -> result);
    var host =
        new JobHost(
            config,
            config,
            1,
            0,
            false,
            report,
            (_, _) -> {},
            _ -> {},
            _ -> {},
            Revision.NONE,
            _ -> {},
            _ -> {},
            SchedulerDesk.NONE,
            _ -> {});
    var hosted = host.start((_, durable) -> durable.run());
    var core = BehaviorTestKit.create(hosted.shell());
    hosted.first().forEach(core::run);

    for (var node : List.of(new NodeId("n0"), new NodeId("n1"))) {
      var register = new ToMaster.Register(node, 1, node.name(), 1, Generation.NONE, List.of());
      core.run(new JobEvent.FromAgent(node, register));
      core.run(
          new JobEvent.FromAgent(
              node, new ToMaster.WorkerReady(new WorkerId(node, 0), 0, "", false, "")));
      core.run(new JobEvent.HealthCheck(Clock.SYSTEM.nowNs()));
    }
    report.close();

    assertThat(outlet.reports().getLast().detail()).contains("present=2");
  }

  private record RecordingOutlet(BlockingDeque<Progress> reports) implements RunReport.Outlet {
    @Override
    public void progress(Progress progress) {
      reports.add(progress);
    }

    @Override
    public void event(Event event) {}

    @Override
    public void result(Result result) {}

    @Override
    public void close() {}
  }
}
