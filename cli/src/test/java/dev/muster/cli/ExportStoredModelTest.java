package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.collectives.DType;
import dev.muster.protocol.run.RunJson;
import dev.muster.state.storage.CheckpointWriter;
import dev.muster.state.storage.PosixStorage;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.lang.foreign.Arena;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** {@code checkpoints export --model-only} of Java trainers, and of what releases stored. */
class ExportStoredModelTest {
  @TempDir private Path folder;
  private final StringWriter output = new StringWriter();

  @ParameterizedTest
  @CsvSource({"1fb371b, sharded-killed", "c6a3a325, plain-killed"})
  void givenARunOfTheBuiltInTrainer_whenExported_thenTheFileHasNoOptimizerState(
      String release, String run) throws Exception {
    unpack(release, run);
    assertThat(export(folder.resolve(run), "--model-only")).isZero();
    assertThat(exported())
        .containsExactlyInAnyOrder(
            "embedding.weight[256, 16]",
            "hidden.weight[96, 16]",
            "hidden.bias[16]",
            "output.weight[16, 256]",
            "output.bias[256]");
  }

  @Test
  void givenAScriptsCheckpointOfTheFirstRelease_whenExported_thenItHasTheModelsKeys()
      throws Exception {
    unpack("1fb371b", "python");
    assertThat(export(folder.resolve("python/elastic"), "--model-only")).isZero();
    assertThat(exported())
        .containsExactlyInAnyOrder(
            "0.weight[256, 64]", "0.bias[256]", "2.weight[10, 256]", "2.bias[10]");
  }

  @Test
  void givenAModelParallelGpt_whenExported_thenFusedMatricesHaveTheirUnshardedShapes()
      throws IOException {
    var checkpoints =
        write(
            tensor("embedding.weight", 5, 2),
            tensor("blocks.0.attention.weight", 3, 2, 2),
            tensor("blocks.0.attention.bias", 3, 2),
            tensor("blocks.0.experts.expand.weight", 5, 2, 8, 2),
            tensor("blocks.1.expand.weight", 8, 2),
            tensor("compress.means", 3),
            tensor("muster.positions", 3));
    assertThat(export(checkpoints, "--model-only")).isZero();
    assertThat(exported())
        .containsExactlyInAnyOrder(
            "embedding.weight[5, 2]",
            "blocks.0.attention.weight[6, 2]",
            "blocks.0.attention.bias[6]",
            "blocks.0.experts.expand.weight[5, 16, 2]",
            "blocks.1.expand.weight[8, 2]");
  }

  @Test
  void givenTwoModelsOfOtherNames_whenExported_thenOneHasToBeChosen() throws IOException {
    var checkpoints = write(tensor("student/w", 2), tensor("teacher/w", 3));
    assertThat(export(checkpoints, "--model-only")).isEqualTo(ExitCodes.FAILED);
    assertThat(output.toString()).contains("--model NAME: student, teacher");
    assertThat(export(checkpoints, "--model", "teacher")).isZero();
    assertThat(exported()).containsExactly("w[3]");
  }

  @Test
  void givenOneModelOfAnotherName_whenExported_thenItIsFound() throws IOException {
    assertThat(export(write(tensor("net/w")), "--model-only")).isZero();
    assertThat(exported()).containsExactly("w[]");
  }

  private static NamedTensor tensor(String name, long... shape) {
    var memory = Arena.ofAuto().allocate(LongStream.of(shape).reduce(4, Math::multiplyExact), 4);
    return NamedTensor.replicated(name, DType.FLOAT32, shape, memory);
  }

  private Path write(NamedTensor... tensors) throws IOException {
    var checkpoints = folder.resolve("checkpoints");
    var writer = new CheckpointWriter(new PosixStorage(checkpoints), "r1");
    writer.writePart(1, 1, 1, writer.writeShard(1, 1, 0, List.of(tensors)));
    writer.commitParts("job", 1, 1, 1);
    return checkpoints;
  }

  private void unpack(String release, String name) throws Exception {
    var archive = getClass().getResource("/stored/" + release + "/" + name + ".tar.gz");
    var tar = new ProcessBuilder("tar", "xzf", Path.of(archive.toURI()).toString());
    assertThat(tar.directory(folder.toFile()).start().waitFor()).isZero();
  }

  private int export(Path from, String... flags) {
    var words = new ArrayList<>(List.of("checkpoints", "export", from.toString()));
    words.addAll(List.of("--to", folder.resolve("model.safetensors").toString()));
    words.addAll(List.of(flags));
    var both = new PrintWriter(output, true);
    return MusterCommand.commandLine()
        .setOut(both)
        .setErr(both)
        .execute(words.toArray(String[]::new));
  }

  /** The name and shape of each tensor in the file. */
  private List<String> exported() throws IOException {
    var file = ByteBuffer.wrap(Files.readAllBytes(folder.resolve("model.safetensors")));
    var json = new byte[(int) file.order(ByteOrder.LITTLE_ENDIAN).getLong()];
    file.get(json);
    Map<?, ?> header = RunJson.value(json, Map.class);
    header.remove("__metadata__");
    return header.entrySet().stream()
        .map(tensor -> tensor.getKey().toString() + ((Map<?, ?>) tensor.getValue()).get("shape"))
        .toList();
  }
}
