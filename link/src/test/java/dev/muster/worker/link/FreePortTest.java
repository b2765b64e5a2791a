package dev.muster.worker.link;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class FreePortTest {
  @Test
  void skipsPortThatIsTakenOnOneAddress() throws IOException {
    try (var taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      int free = FreePort.pick();
      var candidates = IntStream.of(taken.getLocalPort(), free).iterator();

      assertThat(FreePort.pick(candidates::nextInt)).isEqualTo(free);
      assertThatThrownBy(() -> FreePort.pick(taken::getLocalPort))
          .hasMessage("found no free TCP port from 10000 to 19999");
    }
  }
}
