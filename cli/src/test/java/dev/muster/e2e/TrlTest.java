package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.Programs;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Unchanged scripts for TRL's trainers recover in place. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class TrlTest {
  private static final Pattern NOISE =
      Pattern.compile("(?i)warn|error|traceback|leaked|deprecat|\\[transformers]|\\[[EW]0 ");

  private static final String DOWNLOAD =
      """
      import os
      os.environ["HF_HUB_ETAG_TIMEOUT"] = "300"  # its client overflows on a timeout of years
      import huggingface_hub as hub
      files = ["config.json", "generation_config.json", "model.safetensors", "tokenizer*.json"]
      hub.snapshot_download("distilbert/distilgpt2", allow_patterns=files)
      print(hub.constants.HF_HUB_CACHE)
      """;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenLoraOnPretrainedModel_whenKilled_thenItEndsAsUnderTorchrunWithNoMoreNoise()
      throws IOException {
    var cache = Programs.output(List.of(Libraries.python("complete"), "-c", DOWNLOAD), Await.LONG);
    assertThat(cache).as("the download of the model").isPresent();
    var runs =
        new FrameworkRuns(muster, "trl_pretrained.py")
            .libraries("complete")
            .cold()
            .environment("HF_HUB_CACHE", cache.get().lines().toList().getLast());

    var run = runs.elastic("1@step=3");

    runs.assertSameAsTorchrun(run);
    assertRecoveredInPlace(runs, run, 1);
    var underTorchrun = withoutNumbers(outputOfTorchrun());
    // From Python 3.14 on, tqdm's lock has a name, which the killed rank leaves to its tracker.
    var output = run.output().replaceFirst("\\[rank 1] \\S*resource_tracker.* 1 leaked sem.*", "");
    assertThat(noise(output)).filteredOn(line -> !underTorchrun.contains(line)).isEmpty();
  }

  @Test
  @Tag("newest")
  void givenDpo_whenRanksDieInStepAndEvaluation_thenItEndsAsUnderTorchrun() {
    var runs = new FrameworkRuns(muster, "trl_dpo.py");

    var run = runs.elastic("0@computing-3", "1@evaluating-8");

    runs.assertSameAsTorchrun(run);
    assertRecoveredInPlace(runs, run, 2);
  }

  private static void assertRecoveredInPlace(FrameworkRuns runs, MusterProcess run, int kills) {
    runs.assertSucceeded(run, kills);
    assertThat(runs.processesOf(0).size() + runs.processesOf(1).size()).isEqualTo(2 + kills);
    assertThat(run.output())
        .doesNotContain("spares cannot load ahead", "does not recover in", "in doubt");
  }

  /** The warnings and errors of the script's processes, without their labels. */
  private static List<String> noise(String output) {
    return output
        .lines()
        .filter(line -> line.startsWith("["))
        .map(line -> withoutNumbers(line.substring(line.indexOf(']') + 1).strip()))
        .filter(NOISE.asPredicate())
        .toList();
  }

  private static String withoutNumbers(String text) {
    return text.replaceAll("\\d+", "0");
  }

  private String outputOfTorchrun() throws IOException {
    try (var folders = Files.newDirectoryStream(muster.directory(), "torchrun*")) {
      return Files.readString(folders.iterator().next().resolve("torchrun.log"));
    }
  }
}
