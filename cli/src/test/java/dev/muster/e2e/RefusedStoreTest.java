package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The ranks of an unchanged script reach the store of their group, or the run fails. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class RefusedStoreTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();
  private final String name = ProcessTable.unique("e2e");

  @Test
  void givenKeyOfKilledRunInTheSameFolder_whenNewRunStarts_thenItSucceeds() throws IOException {
    Files.createDirectories(folder().shared());
    Files.writeString(folder().shared().resolve("n0.key"), "ab".repeat(32));

    assertThat(start().awaitExit()).isZero();
  }

  @Test
  void givenFirewall_whenNoRankReachesTheStore_thenTheRunFailsWithTheCause() throws IOException {
    Files.writeString(
        muster.directory().resolve("sitecustomize.py"),
        """
        import socket
        def refuse(*_):
            raise OSError("No route to host")
        socket.create_connection = refuse
        """);
    muster.environment("PYTHONPATH", muster.directory().toString());

    var run = start();

    assertThat(run.awaitExit()).isEqualTo(1);
    assertThat(run.output()).contains("8 groups in a row", "No route to host");
  }

  private RunFolder folder() {
    return new RunFolder(muster.directory().resolve(name));
  }

  private MusterProcess start() throws IOException {
    var script = muster.directory().resolve("train.py");
    Files.writeString(script, "import torch.distributed as d\nd.init_process_group('gloo')\n");
    muster.environment("PYTHON_EXEC", Torch.quickest());
    return muster.command(
        folder(),
        "run",
        "--run-dir=" + folder().root(),
        "--elastic",
        "--nproc-per-node=2",
        "--max-restarts=0",
        script.toString());
  }
}
