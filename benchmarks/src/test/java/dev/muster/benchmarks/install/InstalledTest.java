package dev.muster.benchmarks.install;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.Programs;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * The archive on a machine without Java or Python, the wheel in a virtual environment, and a Maven
 * project. They are in one class, and so in one JVM, because they share one build.
 */
@Timeout(1200)
@Tag("clusters")
class InstalledTest {
  private static final String PYTHON = "/usr/bin/python3";

  @BeforeAll
  static void build() throws Exception {
    Installation.packed();
  }

  /** A line of the shell, with these variables and with the command on the PATH. */
  private static List<String> typed(Path folder, List<String> variables, String line)
      throws Exception {
    var words = new ArrayList<>(variables);
    words.addAll(
        List.of(
            "/bin/sh",
            "-c",
            "PATH=$0:$PATH; exec " + line,
            Installation.packed().command().getParent().toString()));
    return Installation.asUser(folder, "/usr/bin/env", words.toArray(String[]::new));
  }

  @Test
  void givenNothingButCoreutils_whenUnpacked_thenAnyoneTrainsThroughAKill() throws Exception {
    var muster = Installation.packed();
    var folder = muster.folder();
    assertThat(muster.muster(folder, "--version"))
        .containsPattern("muster [0-9.]+\\S*, commit [0-9a-f]{7,}");
    assertThat(muster.muster(folder, "prepare", "--help")).startsWith("Usage: muster prepare");
    var run = muster.muster(folder, "run", "--workers=2", "--steps=20", "--fail=rank=1@step=10");
    assertThat(run)
        .contains("the built-in GPT is not installed")
        .contains("recovered in ")
        .contains("succeeded: committed 20 steps")
        .contains("each used exactly once");
    assertThat(Installation.names(folder))
        .as("files of the user")
        .filteredOn(name -> !name.equals(".cache"))
        .containsExactly("runs");
    assertThat(folder.resolve(".cache/muster/javacpp"))
        .as("libraries that need a newer glibc than the wheel's tag")
        .doesNotExist();
    assertThat(muster.muster(folder, "list")).contains("succeeded");
  }

  @Test
  void givenStoppedRunInTheObjectStore_whenItsLineIsPasted_thenItResumesFromThere()
      throws Exception {
    var folder = Installation.packed().folder();
    try (var store = new ObjectStore()) {
      var run =
          "muster run --workers 1 --spares 0 --steps 100000"
              + " --run-dir \"it's \\$HOME/r1\" --checkpoints '"
              + store.uri()
              + "'";
      var first = Installation.stopped(folder, typed(folder, store.keys(), run));
      var saved =
          Pattern.compile("step (\\d+); resume with: (muster run --resume .*)").matcher(first);
      assertThat(saved.find()).as(first).isTrue();
      assertThat(first).doesNotContain("./muster");
      assertThat(store.objects()).anyMatch(key -> key.endsWith(".safetensors"));

      assertThat(Installation.stopped(folder, typed(folder, store.keys(), saved.group(2))))
          .containsPattern("from step " + saved.group(1) + "\\b")
          .contains(saved.group(2));

      var list = "muster checkpoints list '" + store.uri() + "'";
      assertThat(
              Installation.output(
                  folder, Map.of(), typed(folder, store.serviceAccount(folder), list)))
          .containsPattern("(?m)^ *" + saved.group(1) + " .* complete(: .*)?$");
    }
  }

  @Test
  void givenTheRuntime_whenAnObjectStoreSpeaksTls_thenItHasAuthoritiesToTrust() throws Exception {
    var authorities = Installation.packed().home().resolve("runtime/lib/security/cacerts");
    assertThat(Files.isSymbolicLink(authorities)).isFalse();
    assertThat(KeyStore.getInstance(authorities.toFile(), (char[]) null).size()).isGreaterThan(20);
  }

  /** The programs of a new environment that has the wheel and sees the system's PyTorch. */
  private static Path environment(Path folder) throws Exception {
    var has = "from importlib.util import find_spec as f; f('torch').name; f('pip').name";
    Assumptions.assumeTrue(
        Programs.output(List.of(PYTHON, "-c", has)).isPresent(),
        "no PyTorch, or no pip, for " + PYTHON);
    var made = folder.resolve("venv");
    Installation.sh(PYTHON + " -m venv --without-pip --system-site-packages '" + made + "'");
    var wheel = Installation.packed().file(".whl").toString();
    var install = List.of(made + "/bin/python", "-m", "pip", "install", "--no-index", wheel);
    Installation.output(folder, Map.of(), install);
    return made.resolve("bin");
  }

  private static List<String> join(List<String> some, List<String> others) {
    return java.util.stream.Stream.concat(some.stream(), others.stream()).toList();
  }

  @Test
  void givenTheWheel_whenAnIndexChecksIt_thenNameAndSizeAreAccepted() throws Exception {
    var wheel = Installation.packed().file(".whl");
    assertThat(Files.size(wheel)).as("PyPI's default limit").isLessThan(100L << 20);
    Assumptions.assumeTrue(
        Files.exists(Path.of(System.getProperty("java.home"), "lib", "libfreetype.so")),
        "this JDK uses libraries of the system, so its wheel cannot be a manylinux one");
    assertThat(wheel.getFileName().toString())
        .matches("muster-[^-]+-py3-none-(manylinux2014_\\w+\\.)?manylinux_2_\\d+_\\w+\\.whl");
  }

  @Test
  void givenTheWheel_whenPipHasChangedTheDates_thenTheJvmAcceptsItsClassArchive() throws Exception {
    var folder = Installation.packed().folder();
    var version = List.of(environment(folder) + "/muster", "--version");
    var required = Map.of("JDK_JAVA_OPTIONS", "-Xshare:on -Xlog:class+load");
    assertThat(Installation.output(folder, required, version))
        .contains("dev.muster.cli.MusterCommand source: shared objects file");
  }

  @Test
  void givenTheWheel_whenItsScriptSavesToTheObjectStore_thenItTrainsThroughKills()
      throws Exception {
    var folder = Installation.packed().folder();
    var programs = environment(folder);
    var script = Installation.SOURCES.resolve("examples/pytorch/elastic_ddp.py").toAbsolutePath();
    try (var store = new ObjectStore()) {
      var muster =
          join(join(Installation.alone(folder), store.keys()), List.of(programs + "/muster"));
      var run =
          List.of(
              "run",
              "--elastic",
              "--nproc-per-node=2",
              "--fail=rank=1@step=20",
              "--checkpoints=" + store.uri(),
              script.toString());
      assertThat(Installation.output(folder, Map.of(), join(muster, run)))
          .contains("ended with SIGKILL", "succeeded: committed")
          .doesNotContain("./muster");
      assertThat(store.objects()).anyMatch(key -> key.endsWith(".safetensors"));
    }
    var typed =
        "import importlib.util as u, os;"
            + " print(os.listdir(u.find_spec('muster').submodule_search_locations[0]))";
    var importing = List.of(programs + "/python", "-c", typed);
    assertThat(Installation.output(folder, Map.of(), join(Installation.alone(folder), importing)))
        .contains("py.typed");
  }

  @Test
  void givenANewProject_whenBuiltByMaven_thenItsTrainerRunsThroughAKill() throws Exception {
    Assumptions.assumeTrue(Programs.onPath("mvn"), "no Maven");
    var folder = Installation.packed().folder();
    var muster = Installation.packed().command().toString();
    Installation.output(folder, Map.of(), List.of(muster, "new", "my-trainer"));
    var project = folder.resolve("my-trainer");
    Installation.output(
        project, Installation.packed().maven(), List.of("mvn", "-q", "-B", "-ntp", "package"));
    var words = List.of("--class=my.Trainer", "--workers=2", "--steps=500");
    var run = join(List.of(muster, "run", "--fail=rank=1@step=50"), words);
    assertThat(Installation.output(project, Map.of(), run))
        .contains("ended with SIGKILL")
        .contains("succeeded: committed 500 steps")
        .containsPattern("slope (2[.]99|3[.]0)");
  }
}
