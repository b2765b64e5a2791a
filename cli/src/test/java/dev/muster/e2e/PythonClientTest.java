package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.Programs;
import java.io.File;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/** The tests of the package in python/, under pytest. */
@Timeout(Await.TEST_SECONDS)
@Execution(ExecutionMode.CONCURRENT)
class PythonClientTest {
  private static final String RESUMED = "tests/frameworks/test_resumed.py";
  private static final String STREAMS = "tests/frameworks/test_streams.py";
  private static final String STAGING = "tests/frameworks/test_staging.py";
  private static final String REPORTED = "tests/frameworks/test_reported.py";

  @Test
  @Tag("gate")
  @Tag("scripts")
  void givenThePackage_whenItsQuickTestsRun_thenAllPass() throws Exception {
    pytest(Libraries.STOCK_COLLECTIONS, Torch.python(), "tests", "-m", "not slow", report("quick"));
  }

  @Test
  @Tag("gate")
  @Tag("scripts")
  void givenTheRunnerOfThisSuite_whenItsTestsRun_thenAllPass() throws Exception {
    pytest(Torch.python(), "../scripts/suite/tests", report("suite"));
  }

  @Test
  @Tag("scripts")
  @Timeout(2 * Await.TEST_SECONDS) // they take a quarter of an hour beside other real runs
  void givenThePackage_whenItsSlowTestsRun_thenAllPass() throws Exception {
    pytest(Torch.python(), "tests", "-m", "slow", report("slow"));
  }

  @Test
  @Tag("frameworks")
  @Tag("newest")
  @Timeout(2 * Await.TEST_SECONDS) // they take 18 minutes beside other real runs
  void givenTheFrameworks_whenTheirTestsRun_thenAllPass() throws Exception {
    // Its ranks are forks of pytest, which must not have the state that the other files leave.
    var forking = "tests/frameworks/test_restarted_loops.py";
    var python = FrameworkRuns.python();
    pytest(python, forking, report("restarted"));
    pytest(
        python,
        "tests/frameworks",
        "--ignore=" + forking,
        "--ignore=" + RESUMED,
        "--ignore=" + STREAMS,
        "--ignore=" + REPORTED,
        "--ignore=" + STAGING,
        report("frameworks"));
  }

  @Test
  @Tag("habits")
  void givenLibrariesForStreams_whenTheirLoadersContinue_thenTheBatchesAreTheSame()
      throws Exception {
    pytest(Libraries.python("streams"), STREAMS, REPORTED, report("streams"));
  }

  @Test
  @Tag("engines")
  @Timeout(2 * Await.TEST_SECONDS) // 17 cases of about a minute beside other real runs
  void givenFrameworksOnCpus_whenTheyResumeFromSnapshots_thenTheirResultsAreExact()
      throws Exception {
    pytest(
        Map.of("DS_ACCELERATOR", "cpu"),
        Libraries.python("deepspeed"),
        RESUMED,
        "-k",
        "not on_gpus",
        report("resumed"));
  }

  @Test
  @Tag("engines")
  void givenFrameworksOnGpus_whenTheyResumeFromSnapshots_thenTheirResultsAreExact()
      throws Exception {
    var variables = new HashMap<>(EmulatedGpus.environment());
    variables.put("DS_ACCELERATOR", "cuda"); // its search would start the driver before the forks
    pytest(
        variables, Libraries.python("deepspeed"), RESUMED, "-k", "on_gpus", report("resumed-gpus"));
  }

  @Test
  @Tag("gate")
  @Tag("gpus")
  void givenTensorsOnGpus_whenTheyChangeDuringTheirCopy_thenNoWrongCopyCounts() throws Exception {
    pytest(EmulatedGpus.environment(), FrameworkRuns.python(), STAGING, report("staging"));
  }

  @Test
  @Tag("versions")
  void givenTheOldestPyTorch_whenTheQuickTestsRun_thenAllPassThatItCanRun() throws Exception {
    // These two files use no PyTorch.
    pytest(
        Torch.oldest(),
        "tests",
        "-m",
        "not slow",
        "--ignore=tests/test_preload.py",
        "--ignore=tests/test_wheel.py");
  }

  @Test
  @Tag("pythons")
  @Timeout(2 * Await.TEST_SECONDS)
  void givenPython311_whenTheQuickTestsAndThoseOfTheWalkRun_thenAllPass() throws Exception {
    quickTestsAndWalk("python-3.11");
  }

  @Test
  @Tag("pythons")
  @Timeout(2 * Await.TEST_SECONDS)
  void givenPython312_whenTheQuickTestsAndThoseOfTheWalkRun_thenAllPass() throws Exception {
    quickTestsAndWalk("python-3.12");
  }

  @Test
  @Tag("pythons")
  @Timeout(2 * Await.TEST_SECONDS)
  void givenPython313_whenTheQuickTestsAndThoseOfTheWalkRun_thenAllPass() throws Exception {
    quickTestsAndWalk("python-3.13");
  }

  @Test
  @Tag("pythons")
  @Timeout(2 * Await.TEST_SECONDS)
  void givenPython314_whenTheQuickTestsAndThoseOfTheWalkRun_thenAllPass() throws Exception {
    quickTestsAndWalk("python-3.14");
  }

  /**
   * Takes up to a quarter of an hour beside other real runs, so each Python is a job of its own.
   */
  private static void quickTestsAndWalk(String set) throws Exception {
    pytest(Libraries.python(set), "tests", "-k", "not slow or test_walk", report(set));
  }

  @Test
  @Tag("habits")
  void givenLoggers_whenTheirProcessesAreKilled_thenEachShowsOneRun() throws Exception {
    pytest(Libraries.python("streams"), "tests/loggers", report("loggers"));
  }

  /** Returns the flag that puts pytest's report where {@code .ci/run} counts its tests. */
  private static String report(String name) {
    var folder = Path.of(System.getProperty("muster.test.reports", "target/surefire-runs"));
    return "--junitxml=" + folder.resolve("TEST-python-" + name + ".xml").toAbsolutePath();
  }

  private static void pytest(String python, String... flags) throws Exception {
    pytest(Map.of(), python, flags);
  }

  private static void pytest(Map<String, String> variables, String python, String... flags)
      throws Exception {
    Assumptions.assumeTrue(
        Programs.output(List.of(python, "-c", "import pytest"), Await.LONG).isPresent(),
        "no pytest for " + python);
    var command = new ArrayList<>(List.of(python, "-m", "pytest", "-p", "no:cacheprovider"));
    command.add("--durations=5");
    command.addAll(List.of(flags));
    var builder =
        new ProcessBuilder(command).directory(new File("../python")).redirectErrorStream(true);
    builder.environment().putAll(variables);
    builder.environment().put("PYTHONPATH", ".");
    var process = builder.start();
    var output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    System.out.println(output);
    assertThat(process.waitFor()).as(output).isZero();
    assertThat(output).containsPattern("\\d+ passed");
  }
}
