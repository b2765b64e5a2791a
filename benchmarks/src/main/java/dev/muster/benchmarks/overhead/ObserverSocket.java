package dev.muster.benchmarks.overhead;

import java.io.BufferedReader;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/** The other end of {@code observer.py} in all ranks of a job. */
final class ObserverSocket implements AutoCloseable {
  /** A rank's message. The rank is blocked until it has the answer. */
  record Request(String kind, int rank, long pid, List<String> values, SocketChannel channel) {
    void answer(Object answer) {
      try {
        channel.write(StandardCharsets.UTF_8.encode(answer + "\n"));
      } catch (IOException ended) {
        // Its replacement asks again, or the job is seen to end.
      }
    }
  }

  private final BlockingQueue<Request> requests = new LinkedBlockingQueue<>();
  private final ServerSocketChannel server;
  private final Path path;

  /** Listens in the temporary folder, because a socket's path must be short. */
  ObserverSocket() throws IOException {
    path = Files.createTempDirectory("muster-bench-").resolve("observer");
    server =
        ServerSocketChannel.open(StandardProtocolFamily.UNIX)
            .bind(UnixDomainSocketAddress.of(path));
    Thread.ofPlatform().daemon().start(this::accept);
  }

  Path path() {
    return path;
  }

  Optional<Request> next(Duration timeout) throws InterruptedException {
    return Optional.ofNullable(requests.poll(timeout.toNanos(), TimeUnit.NANOSECONDS));
  }

  private void accept() {
    try {
      while (true) {
        var channel = server.accept();
        Thread.ofPlatform().daemon().start(() -> read(channel));
      }
    } catch (IOException closed) {
      // The job is over.
    }
  }

  private void read(SocketChannel channel) {
    try (var lines = new BufferedReader(Channels.newReader(channel, StandardCharsets.UTF_8))) {
      for (var line = lines.readLine(); line != null; line = lines.readLine()) {
        var words = List.of(line.split(" "));
        requests.add(
            new Request(
                words.get(0),
                Integer.parseInt(words.get(1)),
                Long.parseLong(words.get(2)),
                words.subList(3, words.size()),
                channel));
      }
    } catch (IOException killed) {
      // Its replacement connects again.
    }
  }

  @Override
  public void close() throws IOException {
    server.close();
    Files.deleteIfExists(path);
    Files.deleteIfExists(path.getParent());
  }
}
