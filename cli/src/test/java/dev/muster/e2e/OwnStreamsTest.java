package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Each rank shuffles a stream of its own without a seed, and each sample is trained on once. */
@Timeout(Await.TEST_SECONDS)
@Tag("resumes")
class OwnStreamsTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void givenKillAndStopInMidEpoch_whenResumed_thenOnlyTheFormerWorldSizeContinues(boolean inPlace)
      throws IOException {
    var runs = new FrameworkRuns(muster, "own_streams.py").withoutSpares();
    runs.flags("--min-workers", "1", "-Dmuster.checkpoint.memory-every=4");
    runs.flags("-Dmuster.job.wait-for-workers=90s"); // also limits the start of the ranks
    var first = (inPlace ? runs : runs.restartedAsWhole()).elastic("1@step=7");
    first.awaitStep(14);
    ProcessTable.signal(first.pid(), "TERM");
    assertThat(first.awaitExit()).as(first.output()).isEqualTo(143);
    Files.createFile(muster.directory().resolve("stopped"));
    var folder = first.folder().root().toString();

    var smaller = muster.command(first.folder(), "run", "--resume", folder, "--workers", "1");

    assertThat(smaller.awaitExit()).as(smaller.output()).isEqualTo(75);
    assertThat(smaller.output()).contains("only at a world size of 2", "its own part of a stream");
    var same = muster.command(first.folder(), "run", "--resume", folder, "--workers", "2");
    runs.assertSucceeded(same, 1);
    assertThat(runs.lines("counts")).containsExactly("[1.0]");
  }
}
