package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.MusterCommand;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** PyTorch loads what {@code checkpoints export --model-only} writes, strictly and bit for bit. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class ExportModelTest {
  private static final String SCRIPT = Torch.script("models_to_export.py").toString();

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @TempDir private Path files;
  private Path run;

  @Test
  void givenModelsInWrappers_whenExported_thenThePlainModelsLoadThem() throws Exception {
    train("--nproc-per-node", "1", SCRIPT, "save");

    assertThat(export(0, "state")).contains("--model-only");
    assertThat(export(0, "model", "--model-only")).contains("ema", "pair").doesNotContain("note:");
    for (var name : List.of("pair", "pair.critic", "residual")) {
      export(0, name, "--model", name);
    }
    export(0, "nested_shadow", "--model", "nested/shadow");
    assertThat(export(0, "ema", "--model", "ema")).contains("AveragedModel");
    assertThat(export(0, "given", "--model", "given")).contains("block.module.bias");
    assertThat(export(0, "extra", "--model", "extra")).contains("_extra_state", "strict=False");
    assertThat(export(1, "none", "--model", "complex")).contains("torch.complex128");
    assertThat(export(1, "none", "--model", "student")).contains("student", "ema", "residual");
    assertThat(export(1, "none", "--model", "model,ema")).contains("would both be named");
    assertThat(files.resolve("none.safetensors")).doesNotExist();

    assertLoads("ema", "given", "model", "nested_shadow", "pair.critic", "pair", "residual");
  }

  @Test
  void givenShardsOfFsdpAndPipelineStages_whenExported_thenThePlainModelsLoadThem()
      throws Exception {
    train("--elastic", "--nproc-per-node", "2", "--spares", "0", SCRIPT, "elastic");

    export(0, "model", "--model-only");
    assertThat(export(0, "teacher", "--model", "teacher")).doesNotContain("note:");
    export(0, "stage0,stage1", "--model", "stage0,stage1");

    assertLoads("model", "stage0,stage1", "teacher");
  }

  private void train(String... flags) {
    muster.environment("PYTHON_EXEC", Torch.current());
    var all = new ArrayList<>(List.of(flags));
    all.add(files.toString());
    var process = muster.run(all.toArray(String[]::new));
    assertThat(process.awaitExit()).as(process.output()).isZero();
    run = process.folder().root();
  }

  /** Returns what the command printed. */
  private String export(int exitCode, String file, String... flags) {
    var words = new ArrayList<>(List.of("checkpoints", "export", run.toString()));
    words.addAll(List.of("--to", files.resolve(file + ".safetensors").toString()));
    words.addAll(List.of(flags));
    var output = new StringWriter();
    var command = MusterCommand.commandLine();
    command.setOut(new PrintWriter(output, true)).setErr(new PrintWriter(output, true));
    assertThat(command.execute(words.toArray(String[]::new))).as("%s", output).isEqualTo(exitCode);
    return output.toString();
  }

  private void assertLoads(String... names) throws Exception {
    var log = files.resolve("check.log");
    var check = new ProcessBuilder(Torch.current(), "-B", SCRIPT, "check", files.toString());
    check.environment().put("PYTHONPATH", Path.of("..", "python").toAbsolutePath().toString());
    int exitCode = check.redirectErrorStream(true).redirectOutput(log.toFile()).start().waitFor();
    assertThat(exitCode).as(Files.readString(log)).isZero();
    assertThat(Files.readAllLines(log))
        .containsAll(List.of(names).stream().map(name -> "loaded " + name).toList());
  }
}
