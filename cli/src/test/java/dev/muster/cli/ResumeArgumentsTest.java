package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

/** Which values {@code --resume-args} and {@code --resume-glob} take. */
class ResumeArgumentsTest {
  private static Map<String, String> line(String arguments, String glob) {
    return CommandLine.populateCommand(
            new JobFlags(), "--resume-args", arguments, "--resume-glob", glob)
        .overrides(List.of("true"), false);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "--elastic",
        "--seed={step}",
        "--",
        "--load {folder}/{rank}.pt",
        "ckpt=${dir}/{file} +load={strict:true} '{\"resume\": true}'"
      })
  void givenAnyValue_whenParsed_thenTheRanksGetIt(String value) {
    assertThat(line(value, "*.pt"))
        .containsEntry("muster.worker.environment.MUSTER_RESUME_ARGS", value);
  }

  @ParameterizedTest
  @CsvSource({
    "--from {epoch}, *.pt, --resume-args has no placeholder {epoch}",
    "--from {step:06d}, *.pt, --resume-args has no placeholder {step:06d}",
    "--resume, {file}.pt, --resume-glob has no placeholder {file}",
    "--from {step}, last.pt, has to say where it stands",
    "--resume, last-{rank}.pt, files of different steps"
  })
  void givenValuesThatNameNoCheckpoint_whenParsed_thenTheRunIsRefused(
      String arguments, String glob, String message) {
    assertThatThrownBy(() -> line(arguments, glob))
        .isInstanceOf(UserError.class)
        .hasMessageContaining(message);
  }
}
