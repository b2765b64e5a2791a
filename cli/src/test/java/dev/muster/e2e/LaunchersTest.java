package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.launchers.Shims;
import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.job.ScriptStart;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Real runs from the lines of other launchers, and of scripts that listen on MASTER_PORT. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class LaunchersTest {
  private static final String LISTENS =
      """
      import os, socket
      socket.create_server((os.environ["MASTER_ADDR"], int(os.environ["MASTER_PORT"])))
      """;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private Path write(String name, String text) throws IOException {
    return Files.writeString(muster.directory().resolve(name), text);
  }

  private static boolean bothRanksPrinted(Path log) throws IOException {
    return Files.readString(log).lines().filter(line -> line.startsWith("[rank ")).count() >= 2;
  }

  @Test
  void givenShimsOnThePath_whenTorchrunIsCalled_thenMusterRunsTheRanksAndGetsTheSignal()
      throws Exception {
    write(
        "train.py",
        """
        import os, signal, sys
        print("the shims" in os.environ["PATH"], os.environ["WORLD_SIZE"], *sys.argv[1:])
        signal.pause()
        """);
    var folder = new RunFolder(muster.directory().resolve(ProcessTable.unique("e2e")));
    var run = JavaCommand.service("run", "--no-preload", "--run-dir", folder.root().toString());
    var shims = Shims.write(muster.directory().resolve("the shims"), run, null);
    var log = muster.directory().resolve("front-end.log");
    var builder =
        new ProcessBuilder("sh", "-c", "exec torchrun --nproc 2 -m train --module 'a b'")
            .directory(muster.directory().toFile())
            .redirectErrorStream(true)
            .redirectOutput(log.toFile());
    builder.environment().merge("PATH", shims.toString(), (path, first) -> first + ":" + path);
    var frontEnd = builder.start();
    try {
      Await.that(Await.LONG, () -> !frontEnd.isAlive() || bothRanksPrinted(log));
    } finally {
      frontEnd.destroy();
    }
    assertThat(frontEnd.waitFor()).as(Files.readString(log)).isEqualTo(143);
    assertThat(log).content().contains("[rank 1] False 2 --module a b");
    assertThat(folder.result()).exists();
  }

  @Test
  void givenFlagsOfRun_whenShimsAreAskedFor_thenOnlyTheirFolderIsPrinted() {
    var shims =
        muster.command(
            new RunFolder(muster.directory().resolve(ProcessTable.unique("e2e"))),
            "shims",
            "--elastic",
            "--spares",
            "2");
    assertThat(shims.awaitExit()).isZero();
    assertThat(Path.of(shims.output().strip(), "deepspeed"))
        .isExecutable()
        .content()
        .contains("/muster run --elastic --spares 2 -- ");
  }

  @Test
  void givenTheConfigurationOfAccelerate_whenRankOneIsKilled_thenItIsNoErrorOfTheScript()
      throws IOException {
    write("a.yaml", "distributed_type: MULTI_CPU\nnum_processes: 2\nmixed_precision: fp16\n");
    write(
        "train.py",
        """
        import os, sys
        if (os.environ["RANK"], os.environ["TORCHELASTIC_RESTART_COUNT"]) == ("1", "0"):
            os.kill(os.getpid(), 9)
        print(os.environ["WORLD_SIZE"], os.environ["ACCELERATE_MIXED_PRECISION"], *sys.argv[1:])
        """);
    muster.environment("PYTHON_EXEC", Libraries.frameworks());
    var line = "--config_file a.yaml --max-restarts 0 --mixed_precision no train.py --workers 9";
    var run = muster.run(line.split(" "));
    assertThat(run.awaitExit()).isZero();
    assertThat(run.output()).contains("ended with SIGKILL", "[rank 1] 2 no --workers 9");
  }

  @Test
  void givenAnyScriptThatListensOnMasterPort_whenItFails_thenTheFlagIsNamed() throws IOException {
    write("train.py", LISTENS);
    var run = muster.run("--workers", "1", "--max-restarts", "1", "--no-preload", "train.py");
    assertThat(run.awaitExit()).isEqualTo(1);
    assertThat(run.output()).containsOnlyOnce("add --store trainer");
  }

  /** The module does what JAX's coordinator does: it takes the port and outlives SIGTERM. */
  @Test
  void givenJax_whenRankOneIsKilled_thenRankZeroGetsThePortInBothStarts() throws IOException {
    write("jax.py", "import signal\nsignal.signal(signal.SIGTERM, lambda *_: None)\n" + LISTENS);
    write(
        "train.py",
        """
        import os, signal
        first = os.environ["TORCHELASTIC_RESTART_COUNT"] == "0"
        if os.environ["RANK"] == "0":
            import jax
            while first:
                signal.pause()
        elif first:
            os.kill(os.getpid(), 9)
        """);
    var run = muster.run("--workers", "2", "--max-restarts", "0", "--no-preload", "train.py");
    assertThat(run.awaitExit()).isZero();
    assertThat(run.folder().job()).content().contains(ScriptStart.IGNORES_SIGTERM);
  }

  @Test
  void givenLauncherInShellScript_whenEachRankStartsIt_thenTheRunIsRefused() throws IOException {
    write("train.py", "open('trained', 'w')\n");
    var python = Libraries.python("pytorch");
    write("run.sh", python + " -m torch.distributed.run --standalone train.py\necho done\n");
    var run = muster.run("--workers", "2", "--no-python", "sh", "run.sh");
    assertThat(run.awaitExit()).as(run.output()).isEqualTo(2);
    assertThat(run.awaitResult().reason()).contains("a launcher of its own (torchrun)", "shims");
    assertThat(muster.directory().resolve("trained")).doesNotExist();
  }

  @Test
  void givenLauncherInPythonWrapper_whenEachRankStartsIt_thenTheRunIsRefused() throws IOException {
    write(
        "wrapper.py",
        """
        import os, signal, subprocess
        if os.environ["RANK"] == "0":
            signal.pause()
        subprocess.run(["torchrun", "train.py"])
        """);
    var run = muster.run("--workers", "2", "--no-preload", "wrapper.py");
    assertThat(run.awaitExit()).as(run.output()).isEqualTo(2);
    assertThat(run.awaitResult().reason()).contains("a launcher of its own (torchrun)");
  }
}
