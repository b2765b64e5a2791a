package dev.muster.worker.process;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.job.NonUtf8Arguments;
import java.io.ByteArrayOutputStream;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

class RawCommandTest {
  @Test
  void givenArgumentsOfAnyBytes_whenStarted_thenTheProgramGetsThem() throws Exception {
    var random = new Random(1);
    var wanted = new ByteArrayOutputStream();
    var command = new ArrayList<>(List.of("printf", "%s|"));
    for (int i = 0; i < 40; i++) {
      var word = new byte[random.nextInt(12)];
      for (int b = 0; b < word.length; b++) {
        word[b] = (byte) (1 + random.nextInt(255));
      }
      wanted.writeBytes(word);
      wanted.write('|');
      command.add(NonUtf8Arguments.decode(word));
    }
    wanted.writeBytes("größe 😀💀".getBytes("UTF-8"));
    wanted.writeBytes(new byte[] {(byte) 0xe9, '\n', '|', '-', 'n', '|'});
    command.addAll(List.of("größe 😀💀" + (char) 0xdce9 + "\n", "-n"));
    var process = new ProcessBuilder(RawCommand.startable(command)).start();
    assertThat(process.getInputStream().readAllBytes()).isEqualTo(wanted.toByteArray());
    assertThat(process.waitFor()).isZero();
  }

  @Test
  void givenWordsOfCharacters_whenStarted_thenNoShellIsBetween() {
    var command = List.of("echo", "größe 😀💀");
    assertThat(RawCommand.startable(command)).isSameAs(command);
  }
}
