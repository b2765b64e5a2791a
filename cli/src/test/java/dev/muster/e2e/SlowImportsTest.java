package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** All ranks of a script restart, and its own module is slow to import. */
@Tag("resumes")
@Timeout(Await.TEST_SECONDS)
class SlowImportsTest {
  private static final String SLOW =
      """
      import os
      import time

      from torch.distributed import init_process_group

      place = os.environ["RANK"], os.environ["WORLD_SIZE"]
      began = time.process_time()
      while time.process_time() < began + 0.8:
          pass
      """;

  private static final String WITHOUT_ADAPTER =
      """
      import os
      import time

      import slow
      import torch

      slow.init_process_group("gloo")
      weight = torch.ones(1, requires_grad=True)
      optimizer = torch.optim.SGD([weight], lr=0.1)
      for _ in range(3):
          weight.sum().backward()
          optimizer.step()
      while torch.distributed.get_world_size() == 2:
          time.sleep(0.1)
      print("imported as", slow.place)
      """;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private MusterProcess runWithSpares(String source, String... flags) throws IOException {
    Files.writeString(muster.directory().resolve("slow.py"), SLOW);
    var script = Files.writeString(muster.directory().resolve("train.py"), source);
    var line = new ArrayList<>(List.of("--workers", "2", "-Dmuster.job.hang.floor=10m"));
    line.addAll(List.of(flags));
    line.addAll(List.of(Torch.python(), script.toString()));
    var run = muster.run(line.toArray(String[]::new));
    run.awaitProgress("spares", _ -> run.output().contains("spares have done"));
    return run;
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void givenWrappedLoop_whenOneRankIsKilled_thenEachContinuesInItsSpare(boolean elastic)
      throws IOException {
    final Path hold = Files.createFile(muster.directory().resolve("hold-20"));
    var run =
        runWithSpares(
            "import slow\n" + Files.readString(Torch.script("operated.py")),
            "--elastic=" + elastic,
            "-Dmuster.checkpoint.memory-every=2");
    var first = MusterProcess.pids(run.awaitStep(19));
    assertThat(run.progress().spares()).as("workers that have imported nothing").isZero();
    var waiting = run.processes().stream().map(ProcessHandle::pid).toList();

    ProcessHandle.of(first.getLast()).orElseThrow().destroyForcibly();
    var next =
        run.awaitProgress(
            "new ranks",
            now ->
                now.ranks().size() == 2
                    && now.ranks().stream()
                        .allMatch(it -> it.pid() > 0 && !first.contains(it.pid())));
    Files.delete(hold);

    assertThat(MusterProcess.pids(next)).isSubsetOf(waiting);
    assertThat(run.awaitResult().state()).isEqualTo(RunState.SUCCEEDED);
    assertThat(run.output()).contains("as the plain computation: True");
    assertThat(run.events("generation.formed")).hasSize(2);
  }

  @Test
  void givenWorkersThatGetTheirRankLater_whenTheRunShrinks_thenNoSpareKeepsTheFormerSize()
      throws IOException {
    var run =
        runWithSpares(
            WITHOUT_ADAPTER, "--elastic", "--min-workers", "1", "--no-replace", "--spares", "0");

    ProcessHandle.of(run.rankPid(1)).orElseThrow().destroyForcibly();

    assertThat(run.awaitResult().state()).isEqualTo(RunState.SUCCEEDED);
    assertThat(run.output()).contains("imported as ('0', '1')");
    assertThat(run.events("worker.retired"))
        .filteredOn(event -> event.text().contains("its imports for another rank"))
        .hasSize(1);
    assertThat(run.events("failure.charged")).hasSize(1);
  }
}
