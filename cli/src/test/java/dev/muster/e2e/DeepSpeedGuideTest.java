package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Types the example of the DeepSpeed guide. */
@Tag("engines")
@Timeout(Await.TEST_SECONDS)
class DeepSpeedGuideTest {
  private static final String LOSS = "(\\[rank \\d] last loss \\S+)";

  @RegisterExtension final MusterRuns muster = new MusterRuns().startsCold();

  @Test
  void givenTheExample_whenRankIsKilled_thenItEndsAsWithoutTheKill() throws IOException {
    var guide = Files.readString(Path.of("../docs/guides/deepspeed.md"));
    Files.writeString(
        muster.directory().resolve("train.py"), all("(?s)```python\n(.*?)```", guide).getFirst());
    muster.environment("PYTHON_EXEC", Libraries.python("deepspeed"));
    muster.environment("DS_ACCELERATOR", "cpu");

    var calm =
        output("-Dmuster.worker.settings.framework-hooks=false deepspeed --num_gpus 2 train.py");
    var killed = output(all("(?m)^muster run (.*--fail.*)$", guide).getFirst());

    assertThat(killed)
        .contains("SIGKILL", "resumed from the snapshot of step 30", "committed 60 steps");
    assertThat(all(LOSS, killed)).hasSize(2).containsExactlyInAnyOrderElementsOf(all(LOSS, calm));
  }

  private String output(String line) {
    var run = muster.run(line.split(" "));
    assertThat(run.awaitResult().exitCode()).as(run.output()).isZero();
    return run.output();
  }

  private static List<String> all(String pattern, String text) {
    return Pattern.compile(pattern).matcher(text).results().map(match -> match.group(1)).toList();
  }
}
