package dev.muster.benchmarks.install;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.Programs;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Ways to install, each with a run through a kill, and runs of an earlier version. */
@Timeout(2400)
class InstalledTest {
  private static final String PYTHON = "/usr/bin/python3";
  private static final String FIRST = "1fb371b";

  /** Of an environment that has PyTorch, and of ours what {@code from} says. */
  private static Path environment(Path folder, String from) throws Exception {
    var made = folder.resolve("venv");
    boolean can =
        Programs.output(
                List.of(
                    PYTHON,
                    "-c",
                    "import venv, ensurepip; from importlib.util import find_spec as f;"
                        + " f('torch').name"))
            .isPresent();
    Assumptions.assumeTrue(can, "no PyTorch, or no venv, for " + PYTHON);
    Installation.sh(PYTHON + " -m venv --system-site-packages '" + made + "'");
    var install = List.of(made + "/bin/python", "-m", "pip", "install", "--no-index", from);
    Installation.output(folder, Map.of(), install);
    return made.resolve("bin");
  }

  /**
   * A script that torchrun starts, and one that keeps its ranks, both through a kill; no variable
   * helps them, and there is no other Java or Python on the PATH.
   */
  private static void trains(Path folder, Path programs) throws Exception {
    var examples = Installation.SOURCES.resolve("examples/pytorch").toAbsolutePath();
    var muster = join(Installation.alone(folder), List.of(programs + "/muster"));
    var killed = killedOnce(folder, examples.resolve("ddp.py")).toString();
    var plain = List.of("run", "--nproc-per-node=2", killed, "--steps=20");
    assertThat(Installation.output(folder, Map.of(), join(muster, plain)))
        .contains("SIGKILL")
        .contains("step 20 loss")
        .contains("succeeded");
    var kept =
        List.of(
            "run",
            "--elastic",
            "--nproc-per-node=2",
            "--fail=rank=1@step=20",
            examples + "/elastic_ddp.py");
    assertThat(Installation.output(folder, Map.of(), join(muster, kept)))
        .contains("ended with SIGKILL")
        .contains("succeeded: committed");
    var typed = "import muster, os; print(os.listdir(os.path.dirname(muster.__file__)))";
    var importing = List.of(programs + "/python", "-c", typed);
    assertThat(Installation.output(folder, Map.of(), join(Installation.alone(folder), importing)))
        .contains("py.typed");
  }

  /** The same script, whose rank 1 dies at step 15 of its first start. */
  private static Path killedOnce(Path folder, Path script) throws Exception {
    var step = "        optimizer.step()\n";
    var dies =
        """
                if rank == 1 and step == 15 and not os.path.exists("died"):
                    open("died", "w").close()
                    os.kill(os.getpid(), 9)
        """;
    var text = Files.readString(script);
    assertThat(text).contains(step);
    return Files.writeString(
        folder.resolve("train.py"),
        text.replace("import argparse\n", "import argparse\nimport os\n")
            .replace(step, step + dies));
  }

  private static List<String> join(List<String> some, List<String> others) {
    return java.util.stream.Stream.concat(some.stream(), others.stream()).toList();
  }

  @Test
  void givenTheWheel_whenInstalledInAnEnvironment_thenItsScriptsTrainThroughAKill()
      throws Exception {
    var folder = Files.createTempDirectory("muster-wheel-");
    var build = Installation.SOURCES.resolve("python/packaging/muster_build.py").toString();
    var home = Installation.packed().home().toString();
    var name = Installation.output(folder, Map.of(), List.of(PYTHON, build, home, "."));
    trains(folder, environment(folder, folder.resolve(name.strip()).toString()));
    Installation.sh("rm -rf '" + folder + "'");
  }

  @Test
  void givenTheAddressOfAClone_whenInstalledByPip_thenItsScriptsTrainThroughAKill()
      throws Exception {
    var folder = Files.createTempDirectory("muster-git-");
    var clone = Installation.SOURCES.toRealPath().toString();
    trains(folder, environment(folder, "git+file://" + clone + "#subdirectory=python"));
    Installation.sh("rm -rf '" + folder + "'");
  }

  @Test
  void givenANewProject_whenBuiltByMaven_thenItsTrainerRunsThroughAKill() throws Exception {
    Assumptions.assumeTrue(Programs.onPath("mvn"), "no Maven");
    var folder = Files.createTempDirectory("muster-project-");
    var muster = Installation.packed().command().toString();
    Installation.output(folder, Map.of(), List.of(muster, "new", "my-trainer"));
    var project = folder.resolve("my-trainer");
    Installation.output(project, Map.of(), List.of("mvn", "-q", "-B", "-ntp", "package"));
    var words = List.of("--class=my.Trainer", "--workers=2", "--steps=500");
    var run = join(List.of(muster, "run", "--fail=rank=1@step=50"), words);
    assertThat(Installation.output(project, Map.of(), run))
        .contains("ended with SIGKILL")
        .contains("succeeded: committed 500 steps")
        .containsPattern("slope (2[.]99|3[.]0)");
    Installation.sh("rm -rf '" + folder + "'");
  }

  @Test
  void givenRunsOfAnEarlierVersion_whenResumedHere_thenTheyGoOnToTheirLastStep() throws Exception {
    var muster = Installation.packed();
    var folder = muster.folder();
    for (var name : List.of("plain-killed", "sharded-killed")) {
      var stored =
          Installation.SOURCES.resolve(
              "cli/src/test/resources/stored/" + FIRST + "/" + name + ".tar.gz");
      Installation.sh("tar xzf '" + stored.toAbsolutePath() + "' -C '" + folder + "'");
      Installation.sh("chown -R --reference='" + folder + "' '" + folder.resolve(name) + "'");
      assertThat(muster.muster(folder, "run", "--resume", name))
          .contains("succeeded: committed 5000 steps")
          .contains("each used exactly once");
    }
  }
}
