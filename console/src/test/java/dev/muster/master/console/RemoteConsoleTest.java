package dev.muster.master.console;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Authority;
import dev.muster.protocol.tls.Tls;
import dev.muster.protocol.wire.Secret;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RemoteConsoleTest {
  private record Silent() implements Console.Published {
    @Override
    public Console.Shown newest() {
      return null;
    }

    @Override
    public boolean awaitEnd(long seconds) {
      return false;
    }
  }

  @Test
  void givenCallers_whenTheyAsk_thenOnlyTheHolderOfTheAuthorityIsServed(@TempDir Path temp)
      throws IOException {
    var folder = RunFolder.create(temp.resolve("r1"));
    Secret.random().write(folder.authority());
    var loopback = InetAddress.ofLiteral("127.0.0.1");
    try (var _ = Console.open(folder, new Silent(), null);
        var _ = RemoteConsole.open(folder, loopback, port -> "127.0.0.1:" + port)) {
      var address = Files.readString(folder.remoteConsole());
      var authority = RemoteConsole.authority(folder);
      assertThat(ConsoleAddress.remote(address, authority).send("/view.json", null).body())
          .asString()
          .contains("has not reported anything yet");
      var other = ConsoleAddress.remote(address, Authority.of(Secret.random()));
      assertThatThrownBy(() -> other.send("/health/live", null)).isInstanceOf(IOException.class);

      var agent = authority.identity(Authority.Role.AGENT, Instant.now());
      int port = Integer.parseInt(address.split(":")[1]);
      assertThatThrownBy(
              () -> {
                var sockets = Tls.towardsMaster(() -> agent).getSocketFactory();
                try (var socket = sockets.createSocket(loopback, port)) {
                  var request = "GET /health/live HTTP/1.1\r\n\r\n";
                  socket.getOutputStream().write(request.getBytes(StandardCharsets.UTF_8));
                  new DataInputStream(socket.getInputStream()).readByte();
                }
              })
          .isInstanceOf(IOException.class);
    }
  }
}
