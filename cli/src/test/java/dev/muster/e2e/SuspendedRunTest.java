package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A run on one node is suspended for longer than its lease and its hang limit. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class SuspendedRunTest {
  private static final Duration PAUSE = Duration.ofSeconds(6);

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private MusterProcess start(String loop, boolean named) {
    muster.environment("PYTHON_EXEC", Torch.python());
    var script = FrameworkRuns.SCRIPTS.resolve("own_end/with_" + loop + ".py").toString();
    var words = new ArrayList<>(loop.equals("elastic") ? List.of("--elastic") : List.<String>of());
    words.addAll(List.of("-Dmuster.master.lease=4s", "-Dmuster.job.hang.floor=4s"));
    words.addAll(List.of("--nproc-per-node=2", script, "none"));
    if (!named) {
      return muster.run(words.toArray(String[]::new));
    }
    var name = ProcessTable.unique("paused");
    words.addAll(0, List.of("run", "--name", name, "--nnodes", "1", "--node-rank", "0"));
    var home = muster.directory().resolve("runs").resolve(name);
    var folder = new RunPointer(name, "").nodeFolder(home, new NodeId("n0"));
    return muster.command(folder, words.toArray(String[]::new));
  }

  @ParameterizedTest
  @CsvSource({"plain, false", "elastic, true"})
  void givenOneNode_whenAllItsProcessesAreSuspended_thenTheSameRanksContinue(
      String loop, boolean named) throws InterruptedException {
    var run = start(loop, named);
    final var ranks = MusterProcess.pids(run.awaitStep(10));
    var command = ProcessHandle.of(run.pid()).orElseThrow();
    var all = new ArrayList<>(List.of(command));
    command.descendants().forEach(all::add);

    all.forEach(each -> ProcessTable.signalIfAlive(each.pid(), "STOP"));
    try {
      Thread.sleep(PAUSE);
    } finally {
      all.forEach(each -> ProcessTable.signalIfAlive(each.pid(), "CONT"));
    }

    var later = run.awaitStep(run.progress().step() + 100);
    assertThat(later.generation()).as(run.output()).isEqualTo(1);
    assertThat(MusterProcess.pids(later)).isEqualTo(ranks);
    ProcessTable.signal(run.pid(), "TERM");
    assertThat(run.awaitExit()).as(run.output()).isEqualTo(143);
  }
}
