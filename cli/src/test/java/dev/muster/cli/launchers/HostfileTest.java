package dev.muster.cli.launchers;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.cli.UserError;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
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

/** DeepSpeed's hostfiles, read on the machine "b". */
class HostfileTest {
  private static final String THREE = "a slots=4\nb slots=4\nc slots=4\n";

  @TempDir Path temp;
  private final Map<String, String> environment = new HashMap<>();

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
    "'',                           'a:4,b:4,c:4'",
    "--num_nodes 2 --num_gpus 2,   'a:2,b:2'",
    "--exclude a,                  'b:4,c:4'",
    "--include c,                  c:4",
    "'--exclude a:0,1@c:1',        'a:2,b:4,c:3'",
  })
  void givenOtherHosts_whenRead_thenTheyAreStartedOverSsh(String flags, String hosts)
      throws IOException {
    assertThat(read(THREE, flags).flags).isEqualTo(Map.of(Launch.HOSTS, hosts));
  }

  @ParameterizedTest
  @CsvSource({"--no_ssh, 1, 2", "--no_ssh --node_rank 0, 0, 4"})
  void givenNoSsh_whenRead_thenThisMachineTakesItsPlace(String flags, String rank, String ranks)
      throws IOException {
    assertThat(read("a slots=4\nb slots=2", flags).flags)
        .isEqualTo(
            Map.of(
                Launch.RANKS, ranks, Launch.NODES, "2", "--node-rank", rank, "--master-addr", "a"));
  }

  @Test
  void givenTheFileOfWindows_whenRead_thenItMeansTheSame() throws IOException {
    var text = (char) 0xfeff + "a slots=4 # first\r\n\r\n# c slots=4\r\n  b\tslots=4";
    assertThat(read(text.getBytes(StandardCharsets.UTF_8), "").flags)
        .containsEntry(Launch.HOSTS, "a:4,b:4");
  }

  @Test
  void givenVariablesForOtherHosts_whenRead_thenTheRanksGetThem() throws IOException {
    Files.writeString(temp.resolve(".deepspeed_env"), "NCCL_DEBUG=INFO\nOPTIONS=\"a=b c\"\n");
    assertThat(read(THREE, "--include a:1@c:2,3").repeated)
        .contains(
            "--forward=NCCL_DEBUG=INFO",
            "--forward=OPTIONS=a=b c",
            "--host-variable=0:CUDA_VISIBLE_DEVICES=1",
            "--host-variable=1:CUDA_VISIBLE_DEVICES=2,3",
            "--host-variable=1:LOCAL_SIZE=2");
  }

  @ParameterizedTest
  @CsvSource({
    "a slots=4;c slots=4, add --node_rank K",
    "b slots=1;b slots=1, lists b twice",
    "a slots=4;b,         needs slots=N after each host",
    "a slots=4;b slots=x, line=2 expected=",
    "'# a slots=4',       lists no host",
  })
  void givenHostsThatCannotBeTaken_whenRead_thenTheErrorSaysWhy(String hostfile, String problem) {
    assertThatThrownBy(() -> read(hostfile.replace(';', '\n'), "--no_ssh"))
        .isInstanceOf(UserError.class)
        .hasMessageContaining(problem);
  }
}
