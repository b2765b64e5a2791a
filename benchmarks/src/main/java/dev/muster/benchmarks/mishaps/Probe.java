package dev.muster.benchmarks.mishaps;

import dev.muster.benchmarks.harness.ScratchFolder;
import java.io.BufferedReader;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.function.Function;

/** The campaign's side of {@code probe.py}: a rank reports where it is, and waits for an answer. */
final class Probe implements AutoCloseable {
  /** The place of a call that carries the digest of the final weights. */
  static final String RESULT = "RESULT";

  /** What a rank reports; the place is a {@link Mishap.Phase} or {@link #RESULT}. */
  record Call(String place, int rank, long step, String digest) {}

  /** What the rank does next. */
  enum Action {
    CONTINUE,
    RAISE,
    DIE
  }

  /** An action, after a delay that stands for the work of a real step or evaluation. */
  record Answer(Action action, Duration work) {
    static final Answer AT_ONCE = new Answer(Action.CONTINUE, Duration.ZERO);
  }

  // The path of a socket is limited to 107 bytes, which a run's folder may exceed.
  private final ScratchFolder folder = ScratchFolder.in(Path.of("/tmp"));
  private final ServerSocketChannel server = ServerSocketChannel.open(StandardProtocolFamily.UNIX);
  private final Function<Call, Answer> listener;

  /** Listens at once. Each call reaches the listener on a thread of its own. */
  Probe(Function<Call, Answer> listener) throws IOException {
    this.listener = listener;
    server.bind(UnixDomainSocketAddress.of(socket()));
    Thread.ofPlatform().daemon().start(this::accept);
  }

  Path socket() {
    return folder.path().resolve("probe");
  }

  private void accept() {
    try {
      while (true) {
        var link = server.accept();
        Thread.ofPlatform().daemon().start(() -> serve(link));
      }
    } catch (IOException closed) {
      // The run is over.
    }
  }

  private void serve(SocketChannel link) {
    try (var reader = new BufferedReader(Channels.newReader(link, StandardCharsets.UTF_8))) {
      var line = reader.readLine();
      if (line != null) {
        var words = line.split(" ");
        var call =
            new Call(words[0], Integer.parseInt(words[1]), Long.parseLong(words[2]), words[3]);
        var answer = listener.apply(call);
        Thread.sleep(answer.work());
        link.write(StandardCharsets.UTF_8.encode(answer.action().name()));
      }
    } catch (IOException | InterruptedException ended) {
      // The rank has died while it waited.
    }
  }

  @Override
  public void close() throws IOException {
    server.close();
    folder.close();
  }
}
