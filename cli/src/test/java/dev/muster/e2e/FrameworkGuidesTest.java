package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.util.stream.Stream;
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
    var example = Manual.read("docs/guides/" + guide + ".md").split("## Example")[1];
    Files.writeString(muster.directory().resolve("train.py"), block(example, "python"));
    muster.environment("PYTHON_EXEC", Libraries.python("frameworks"));

    var line = block(example, "bash").strip().replace("muster run --name demo ", "");
    var run = muster.run(line.split(" "));

    assertThat(run.awaitResult().exitCode()).as(run.output()).isZero();
    var shown = Stream.of(block(example, "text").split("…")).map(String::strip);
    assertThat(run.output()).contains(shown.filter(words -> !words.isEmpty()).toList());
  }

  private static String block(String text, String language) {
    return text.split("```" + language + "\n")[1].split("```")[0];
  }
}
