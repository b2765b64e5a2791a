package dev.muster.e2e;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A run loads only the checkpoints that it has signed, and leaves no argument for others. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class SignedCheckpointsTest {
  private static final String SECRET = "hf_canary_1234";
  private static final String SCRIPT =
      """
      import os, sys, torch, muster
      torch.distributed.init_process_group("gloo")
      objects = {"model": torch.nn.Linear(2, 2)}
      saved = muster.checkpoint.load(into=objects)
      print("begins at", saved.step if saved else 0)
      if not saved:
          muster.checkpoint.save(5, objects)
          sys.exit(93)
      """;

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenARemovedSignature_whenTheLineIsRepeated_thenItIsRefusedUntilTheUserSigns()
      throws Exception {
    var work = muster.directory();
    Files.writeString(work.resolve("train.py"), SCRIPT);
    var around = new RunFolder(work.resolve(ProcessTable.unique("signed")));
    var line =
        new String[] {
          "run",
          "--name",
          "own",
          "--run-dir",
          around.root() + "/own",
          "--checkpoints",
          "saved",
          "--nproc-per-node",
          "1",
          "train.py",
          "--hub_token",
          SECRET
        };
    var first = muster.command(around, line);
    assertThat(first.awaitExit()).as(first.output()).isEqualTo(93);
    try (var files = Files.walk(work.resolve("saved"))) {
      assertThat(files.filter(Files::isRegularFile))
          .allSatisfy(file -> assertThat(file).content(ISO_8859_1).doesNotContain(SECRET));
    }
    assertThat(staged(work)).noneMatch(file -> file.contains("/own/") || file.contains(".muster"));

    var manifest = work.resolve("saved/step-5/manifest.json");
    var unsigned =
        Files.readString(manifest).replaceAll(",\"(signature|blockSha256)\":\"[^\"]*\"", "");
    Files.writeString(manifest, unsigned);
    var refused = muster.command(around, line);
    assertThat(refused.awaitExit()).as(refused.output()).isEqualTo(93);
    assertThat(refused.output())
        .contains("no signature", "checkpoints sign")
        .doesNotContain("begins at");
    assertThat(manifest).hasContent(unsigned);
    assertThat(muster.command(around, "checkpoints", "verify", "saved").awaitExit()).isOne();

    assertThat(muster.command(around, "checkpoints", "sign", "saved", "--yes").awaitExit())
        .isZero();
    var resumed = muster.command(around, line);
    assertThat(resumed.awaitExit()).as(resumed.output()).isZero();
    assertThat(resumed.output()).contains("begins at 5");
  }

  private static List<String> staged(Path folder) throws Exception {
    var git =
        new ProcessBuilder("sh", "-c", "git init -q . && git add . && git ls-files")
            .directory(folder.toFile())
            .start();
    var files = git.inputReader().lines().toList();
    assertThat(git.waitFor()).isZero();
    assertThat(files).contains("train.py");
    return files;
  }
}
