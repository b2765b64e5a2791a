package dev.muster.cli.launchers;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.cli.UserError;
import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** DeepSpeed's hostfiles, read on the machine "b". */
class HostfileTest {
  private static final String THREE = "a slots=4\nb slots=4\nc slots=4\n";

  @TempDir Path temp;
  private final Map<String, String> environment = new HashMap<>(Map.of("MUSTER_TOKEN", "mu1.x"));

  private Launch read(byte[] hostfile, String flags) throws IOException {
    var words = new ArrayList<>(List.of("-H", "" + Files.write(temp.resolve("hosts"), hostfile)));
    words.addAll(List.of((flags + " train.py").strip().split(" ")));
    environment.put("HOME", temp.toString());
    return new DeepSpeedLine(environment, "b"::equals)
        .read(new Launcher.Request(words, "python3", 0, false));
  }

  private Launch read(String hostfile, String flags) throws IOException {
    return read(hostfile.getBytes(), flags);
  }

  @ParameterizedTest
  @CsvSource({
    "'',                                     4, 3, 1, a",
    "--num_nodes 2 --num_gpus 2,             2, 2, 1, a",
    "--exclude a,                            4, 2, 0, b",
    "--include c@b --master_addr other,      4, 2, 0, other",
    "'--exclude a:0,1@b:0,1@c:1,0',          2, 3, 1, a",
    "--no_ssh --node_rank 2,                 4, 3, 2, a",
  })
  void givenSeveralHosts_whenRead_thenThisMachineTakesItsPlace(
      String flags, String ranks, String nodes, String rank, String master) throws IOException {
    assertThat(read(THREE, flags).flags)
        .isEqualTo(
            Map.of(
                Launch.RANKS,
                ranks,
                Launch.NODES,
                nodes,
                "--node-rank",
                rank,
                "--master-addr",
                master));
  }

  @ParameterizedTest
  @ValueSource(strings = {"UTF-8", "UTF-16LE", "UTF-16BE"})
  void givenTheFileOfWindows_whenRead_thenItMeansTheSame(String charset) throws IOException {
    var text = (char) 0xfeff + "a slots=4 # first\r\n\r\n# c slots=4\r\n  b\tslots=4";
    assertThat(read(text.getBytes(Charset.forName(charset)), "").flags)
        .containsEntry(Launch.NODES, "2")
        .containsEntry("--master-addr", "a");
  }

  @Test
  void givenVariablesForOtherHosts_whenRead_thenTheRanksGetThem() throws IOException {
    Files.writeString(temp.resolve(".deepspeed_env"), "NCCL_DEBUG=INFO\nOPTIONS=\"a=b c\"\n");
    assertThat(read(THREE, "").environment)
        .containsEntry("NCCL_DEBUG", "INFO")
        .containsEntry("OPTIONS", "a=b c")
        .containsEntry("CROSS_SIZE", "3");
  }

  @Test
  void givenNoToken_whenRead_thenTheErrorNamesTheHostsToStart() {
    environment.clear();
    assertThatThrownBy(() -> read(THREE, ""))
        .hasMessageContaining("muster token")
        .hasMessageEndingWith("run this same line on each of a, b, c");
  }

  @ParameterizedTest
  @CsvSource({
    "a slots=4;b slots=2, these differ",
    "a slots=4;c slots=4, add --node_rank K",
    "a slots=4,           this machine is none of the hosts a",
    "b slots=1;b slots=1, lists b twice",
    "a slots=4;b,         line=2 expected=NAME slots=N actual=b",
    "'# a slots=4',       lists no host",
  })
  void givenHostsThatCannotBeTaken_whenRead_thenTheErrorSaysWhy(String hostfile, String problem) {
    assertThatThrownBy(() -> read(hostfile.replace(';', '\n'), ""))
        .isInstanceOf(UserError.class)
        .hasMessageContaining(problem);
  }
}
