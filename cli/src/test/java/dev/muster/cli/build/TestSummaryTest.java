package dev.muster.cli.build;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The last lines of a build, by {@code scripts/TestSummary.java}. */
class TestSummaryTest {
  private static final Path HOME = Path.of(System.getProperty("muster.home", ".."));
  private static final Instant START = Instant.parse("2026-01-31T12:00:00Z");

  @TempDir Path checkout;

  private void report(String module, Instant written, String tests) throws Exception {
    var folder = Files.createDirectories(checkout.resolve(module + "/target/surefire-reports"));
    var suite = "<s name='a.Suite' time='61.3'>" + tests + "</s>";
    var file = Files.writeString(folder.resolve("TEST-a.xml"), suite);
    Files.setLastModifiedTime(file, FileTime.from(written));
  }

  @Test
  void givenSkippedAndFailedTests_whenSummarized_thenEachIsNamedAndEarlierBuildsAreIgnored()
      throws Exception {
    report("old", START.minusSeconds(1), "<testcase classname='Old'><skipped/></testcase>");
    report(
        "new",
        START,
        """
        <testcase classname='a.Good' name='one'/>
        <testcase classname='a.Torch' name='one'><skipped type='x'>
          org.opentest4j.TestAbortedException: Assumption failed: no PyTorch
          at a.Torch.one</skipped></testcase>
        <testcase classname='a.Torch' name='two'><skipped message='no PyTorch'/></testcase>
        <testcase classname='a.Kill' name='one'><failure message='too late'/></testcase>
        """);

    var process =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                HOME.resolve("scripts/TestSummary.java").toString(),
                checkout.toString(),
                START.toString(),
                "All tests ran.")
            .redirectErrorStream(true)
            .start();

    assertThat(process.inputReader().lines())
        .containsSubsequence(
            "All tests ran.",
            "Skipped, no PyTorch: 2 in Torch",
            "Slowest: Suite 61 s",
            "Tests: 1 passed, 1 failed, 2 skipped");
    assertThat(process.waitFor()).isZero();
  }
}
