package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import com.typesafe.config.ConfigFactory;
import dev.muster.cli.process.JavaCommand;
import dev.muster.collectives.shared.SharedMemoryGroups;
import dev.muster.master.wiring.EmbeddedMaster;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.run.RunFolder;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentSettings;
import dev.muster.worker.process.WorkerLauncher;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.apache.pekko.actor.testkit.typed.javadsl.ActorTestKit;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** A real master, a real agent and three worker processes of the small built-in model. */
@Timeout(300)
@Tag("recovery")
@Tag("gate")
class WorkerSupervisionTest {
  private static final NodeId NODE = new NodeId("n0");

  /** Only a worker's actor asks the launcher to send SIGTERM. */
  private static WorkerLauncher throwingAtSigterm(WorkerLauncher real) {
    return (WorkerLauncher)
        Proxy.newProxyInstance(
            WorkerLauncher.class.getClassLoader(),
            new Class<?>[] {WorkerLauncher.class},
            (_, method, arguments) -> {
              if (method.getName().equals("ask")) {
                throw new IllegalStateException("planted");
              }
              return method.invoke(real, arguments);
            });
  }

  @Test
  void givenThreeRanks_whenTheActorOfOneThrows_thenOnlyThatRankIsReplaced(@TempDir Path folder)
      throws Exception {
    var config = ConfigFactory.parseString("pekko.actor.testkit.typed.single-expect-default = 4m");
    var kit = ActorTestKit.create(config.withFallback(ConfigFactory.load("muster-agent")));
    var command = JobSpecReader.list(JavaCommand.trainer("dev.muster.trainer.Main"));
    var settings =
        Map.of(
            "muster.job.workers", "3",
            "muster.job.steps", "1000000",
            "muster.worker.command", command,
            "muster.worker.settings.model", "mlp");
    var run = RunFolder.create(folder.resolve("supervised"));
    var host =
        new HostSettings(NODE, run, folder.resolve("shm"), _ -> {}, new SharedMemoryGroups());
    TestProbe<ToAgent.Form> forms = kit.createTestProbe();
    try (var runtime = new AgentRuntime(host, null, WorkerSupervisionTest::throwingAtSigterm)) {
      runtime.onOrder(order -> {
        if (order instanceof ToAgent.Form form) {
          forms.ref().tell(form);
        }
      });
      var master = EmbeddedMaster.start(kit.system(), run, JobSpecReader.read(List.of(), settings));
      final var agent =
          AgentHost.start(
              kit.system(),
              new AgentSettings(NODE, 1, "localhost", 3, TimeUnit.MINUTES.toNanos(5)),
              runtime,
              handler -> master.link().connect(NODE, handler),
              master::fail);
      var victim = forms.receiveMessage().group().members().get(1).worker();
      var others = runtime.pids();
      final long pid = others.remove(victim);

      runtime.perform(new AgentAction.Signal(victim, AgentAction.Signal.Kind.TERM));

      assertThat(forms.receiveMessage().group().members())
          .hasSize(3)
          .noneMatch(member -> member.worker().equals(victim));
      assertThat(runtime.pids()).hasSize(3).containsAllEntriesOf(others).doesNotContainValue(pid);
      assertThat(agent.done()).isNotDone();
      master.stop("the test is over");
      agent.done().get();
      master.close();
    } finally {
      kit.shutdownTestKit();
    }
  }
}
