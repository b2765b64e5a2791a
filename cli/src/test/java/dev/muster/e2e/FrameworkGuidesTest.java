package dev.muster.e2e;

import java.io.IOException;
import java.nio.file.Files;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs the example on each framework's page, and compares its output with the page's. */
@Tag("frameworks")
@Timeout(Await.TEST_SECONDS)
class FrameworkGuidesTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns().startsCold();

  @ParameterizedTest
  @ValueSource(strings = {"hugging-face", "lightning", "accelerate", "own-loop"})
  void givenTheExample_whenRankIsKilled_thenTheRunPrintsWhatThePageShows(String guide)
      throws IOException {
    var example = new GuideExample(guide);
    Files.writeString(muster.directory().resolve("train.py"), example.block("python"));
    muster.environment("PYTHON_EXEC", Libraries.python("frameworks"));

    example.assertPrintsWhatThePageShows(muster);
  }
}
