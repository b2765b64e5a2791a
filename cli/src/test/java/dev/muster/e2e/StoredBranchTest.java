package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The checkpoints of earlier releases can be branched from and exported. */
@Timeout(Await.TEST_SECONDS)
@Tag("tasks")
class StoredBranchTest {
  private static final String SAME =
      """
      %s - %s %s <<'END'
      import sys, torch, safetensors.torch
      torch.testing.assert_close(*map(safetensors.torch.load_file, sys.argv[1:]), atol=1e-4, rtol=0)
      END
      """;

  @RegisterExtension final MusterRuns muster = new MusterRuns();
  private final StoredScripts stored = new StoredScripts(muster);

  private String command(String line) {
    var folder = new RunFolder(muster.directory().resolve(ProcessTable.unique("stored")));
    var process = muster.command(folder, line.formatted(folder.run()).split(" "));
    assertThat(process.awaitExit()).as(process.output()).isZero();
    return process.output();
  }

  private Path export(String release, String archive, String checkpoints) throws Exception {
    var work = stored.unpack(release, archive);
    command("checkpoints export ./%s --model-only --to model.safetensors".formatted(checkpoints));
    return work.resolve("model.safetensors");
  }

  private static void assertHas(Path export, String tensor) {
    assertThat(export).content(StandardCharsets.ISO_8859_1).contains('"' + tensor + '"');
  }

  @ParameterizedTest
  @CsvSource({
    "29a0adb9, named-trainer, --elastic, checkpoints, lm_head.weight, 1941.51",
    "bf99cbe1, trainer-in-place, --elastic, checkpoints, lm_head.weight, 154.22 158.20",
    "bf99cbe1, trainer-from-memory, --spares=0, checkpoints, lm_head.weight, 154.22 158.20",
    "bf99cbe1, lightning, --elastic, checkpoints, net.2.weight, 49.24 82.95",
    "bf99cbe1, accelerate, --elastic, checkpoints, 2.weight, 48.74 86.01",
    "a9c69ac7, loop-ddp, --spares=0, checkpoints, 2.weight, 143.57 17.43",
    "a9c69ac7, loop-fsdp2, --spares=0, checkpoints, 2.weight, 143.57 17.43",
    "a9c69ac7, trainer-from-memory, --spares=0, checkpoints, lm_head.weight, 154.22 158.20",
    "a9c69ac7, unnamed-trainer, --elastic, runs/20270104-232742-55cf, lm_head.weight, 154.22 158.20"
  })
  void givenScript_whenBranched_thenItEndsWithTheRecordedResult(
      String release, String archive, String flag, String source, String tensor, String result)
      throws Exception {
    assertHas(export(release, archive, source), tensor);

    var run = stored.run("branch", "other", flag, "--from", "./" + source);

    assertThat(run.output())
        .containsPattern("resume[sd] from (the snapshot of )?step (6[1-5]|132)\\b");
    run.assertResult(0.1, Stream.of(result.split(" ")).mapToDouble(Double::parseDouble).toArray());
  }

  /** Each pair has trained the same model to step 63, and stored it in another form. */
  @ParameterizedTest
  @CsvSource({"bf99cbe1, trainer-in-place, trainer-from-memory", "a9c69ac7, loop-ddp, loop-fsdp2"})
  void givenTwoForms_whenExported_thenTheWeightsAgree(String release, String one, String other)
      throws Exception {
    var line =
        SAME.formatted(
            Libraries.frameworks(),
            export(release, one, "checkpoints"),
            export(release, other, "checkpoints"));
    UserShell.type(muster.directory(), line);
  }

  @Test
  void givenTheFirstReleasesScript_whenBranched_thenItTrainsFurtherSteps() throws Exception {
    var export = export("1fb371b", "python", "elastic");
    assertHas(export, "2.weight");
    var script = export.resolveSibling("elastic.py");
    Files.writeString(script, Files.readString(script).replace("steps(120)", "steps(125)"));
    assertThat(
            command(
                "run --name %s --from elastic/step-120 --elastic --nproc-per-node 2 elastic.py"))
        .contains("resumes from step 120", "committed 125 steps");
  }

  @ParameterizedTest
  @CsvSource({
    "1fb371b, plain-killed, 0",
    "1fb371b, sharded-killed, 1",
    "c6a3a325, plain-killed, 0",
    "c6a3a325, masters-killed, 0"
  })
  void givenJavaTrainer_whenBranched_thenItContinues(String release, String archive, int zero)
      throws Exception {
    assertThat(export(release, archive, "checkpoints")).isNotEmptyFile();
    var job =
        "--model mlp --workers 2 --steps 420 --seed 7 -Dmuster.worker.settings.hidden=16"
            + " -Dmuster.worker.settings.zero=";
    assertThat(command("run --name %s --from ./checkpoints " + job + zero))
        .containsPattern("resumes from step (128|256|384) ")
        .contains("committed 420 steps");
  }
}
