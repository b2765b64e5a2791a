package dev.muster.cli.ssh;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.cli.UserError;
import dev.muster.cli.ssh.NodeMessages.Facts;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class HostLinesTest {
  /** The second host has eight GPUs. */
  private static final List<Facts> FACTS =
      List.of(
          new Facts("", "", "", "10.0.0.1", 7, 0, "", false),
          new Facts("", "", "", "", 0, 8, "", false));

  private static HostLines lines(String hosts, String flags) {
    var parsed =
        Stream.of(flags.split(" "))
            .map(word -> word.split("=", 2))
            .map(pair -> new HostLines.Flag(pair[0], pair.length == 2 ? pair[1] : null))
            .toList();
    return new HostLines(Host.parse(hosts), parsed, List.of("t.py"));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "a,b     | --hosts=                        | 1    | 8",
        "a,b:4   | --hosts= --nproc-per-node=auto  | auto | 4",
        "a:4,b:4 | --hostfile= --nproc-per-node=2  | 2    | 2",
        "a,b     | --hosts= --workers=5            | 3    | 2",
        "a,b,a   | --hosts=                        | 2    | 8",
      })
  void givenHosts_whenRewritten_thenEachHasItsRanks(
      String hosts, String flags, String first, String second) {
    assertThat(lines(hosts, flags).words(0, FACTS)).contains("--nproc-per-node=" + first);
    assertThat(lines(hosts, flags).words(1, FACTS)).contains("--nproc-per-node=" + second);
  }

  @Test
  void givenResumedRunWithName_thenItsHostsGetNoRankAndNoAddress() {
    var facts = List.of(new Facts("", "", "", "10.0.0.1", 7, 0, "", true), FACTS.getLast());
    assertThat(String.join(" ", lines("a,b", "--resume=n").words(1, facts)))
        .isEqualTo("--nnodes=2 --nproc-per-node=8 --resume=n -- t.py");
  }

  @Test
  void givenFlags_whenRewritten_thenOnlyAnUnnamedRunMeetsAtTheFirstHost() {
    assertThat(String.join(" ", lines("a,b", "--ssh=x --elastic --role=@r").words(1, FACTS)))
        .isEqualTo(
            "--nnodes=2 --nproc-per-node=8 --node-rank=1 --master-addr=10.0.0.1 --master-port=7"
                + " --elastic --role=@r -- t.py");
    assertThat(String.join(" ", lines("a,b", "--name=n --nnodes=1:2").words(0, FACTS)))
        .isEqualTo("--nnodes=1:2 --nproc-per-node=1 --name=n -- t.py");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "-v      | --elastic    | bad --hosts",
        "a b     | --elastic    | bad --hosts",
        "a:x     | --elastic    | bad --hosts",
        ",       | --elastic    | bad --hosts",
        "a:1,a   | --elastic    | lists a twice",
        "a:0     | --elastic    | no host has a slot",
        "a,b     | --nnodes=3   | needs 3 hosts",
        "a:1,b:2 | --workers=4  | which have 3 ranks",
        "a,b     | --standalone | cannot be combined",
      })
  void givenLineThatCannotRun_whenRead_thenTheErrorSaysWhy(String hosts, String flags, String why) {
    assertThatThrownBy(() -> lines(hosts, flags))
        .isInstanceOf(UserError.class)
        .hasMessageContaining(why);
  }

  @Test
  void givenHostfileInAllForms_whenRead_thenEachHostIsThere(@TempDir Path temp) throws IOException {
    var text =
        (char) 0xfeff
            + "a\r\n# none\r\n\r\nme@b.example slots=4 max_slots=8 # two\r\nc:2\r\n"
            + "[fd00::1]:3\r\nfd00::2\r\na";
    assertThat(Host.read(Files.writeString(temp.resolve("hosts"), text)))
        .containsExactly(
            new Host("a", 2),
            new Host("me@b.example", 4),
            new Host("c", 2),
            new Host("fd00::1", 3),
            new Host("fd00::2", -1));
  }

  @Test
  void givenHostfilePastLimits_whenRead_thenTheCauseIsNamed(@TempDir Path temp) throws IOException {
    var file = temp.resolve("hosts");
    try (var sparse = new RandomAccessFile(file.toFile(), "rw")) {
      sparse.setLength(3L << 30);
    }
    assertRefused(file, file + ": the file is too large");
    assertRefused(Files.writeString(file, "a\n" + "b".repeat(5000)), "line=2 an entry has more");
    assertRefused(
        Files.writeString(file, "a", StandardCharsets.UTF_16), ":1: the file is not UTF-8");
    assertRefused(temp, "Is a directory");
  }

  private static void assertRefused(Path hostfile, String cause) {
    assertThatThrownBy(() -> Host.read(hostfile))
        .isInstanceOfSatisfying(UserError.class, e -> assertThat(e.exitCode()).isEqualTo(2))
        .hasMessageContaining(cause);
  }

  @Test
  void givenVariables_whenChosen_thenThoseOfThisMachineStay() {
    var shell = Map.of("NCCL_X", "1", "CUDA_VISIBLE_DEVICES", "0", "HOME", "/h", "MINE", "2");
    assertThat(ForwardedVariables.of(shell, List.of("MINE", "NEW=a=b")))
        .isEqualTo(Map.of("NCCL_X", "1", "MINE", "2", "NEW", "a=b"));
    assertThatThrownBy(() -> ForwardedVariables.of(shell, List.of("NONE")))
        .hasMessageContaining("'NONE'");
  }
}
