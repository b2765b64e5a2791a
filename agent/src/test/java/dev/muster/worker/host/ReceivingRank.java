package dev.muster.worker.host;

import com.fasterxml.jackson.databind.json.JsonMapper;
import dev.muster.state.storage.ElementType;
import java.io.EOFException;
import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;

/** A rank's end of a {@link Ring}. */
final class ReceivingRank implements AutoCloseable {
  private static final AtomicInteger RINGS = new AtomicInteger();

  final Path socket;
  private final ServerSocketChannel listener =
      ServerSocketChannel.open(StandardProtocolFamily.UNIX);
  volatile List<byte[]> tensors = List.of();
  volatile int parcels;

  /** Listens, and takes no connection yet. */
  ReceivingRank(Path folder) throws IOException {
    socket = folder.resolve("ring-" + RINGS.incrementAndGet());
    listener.bind(UnixDomainSocketAddress.of(socket));
  }

  /** Takes every attempt in the background. */
  ReceivingRank serving() {
    Thread.ofPlatform()
        .daemon()
        .start(() -> {
          while (listener.isOpen()) {
            try (var agent = accept()) {
              serve(agent);
            } catch (IOException _) {
              // The attempt is over.
            }
          }
        });
    return this;
  }

  SocketChannel accept() throws IOException {
    return listener.accept();
  }

  private void serve(SocketChannel agent) throws IOException {
    var table =
        new JsonMapper().readTree(read(agent, (int) read(agent, Long.BYTES).getLong()).array());
    var made = new ArrayList<byte[]>();
    for (var tensor : table.get("tensors")) {
      int bytes = ElementType.valueOf(tensor.get(1).asText()).sizeBytes();
      for (var side : tensor.get(2)) {
        bytes *= side.asInt();
      }
      made.add(new byte[bytes]);
    }
    tensors = made;
    try (var slots = FileChannel.open(Path.of(table.get("file").asText()))) {
      int count = table.get("slots").asInt();
      for (int slot = -1; slot < count; slot++) {
        agent.write(ByteBuffer.wrap(new byte[] {(byte) Math.max(0, slot)}));
      }
      while (true) {
        var parcel = read(agent, 6 * Long.BYTES).asLongBuffer();
        long at = parcel.get(0) * (slots.size() / count);
        int runBytes = (int) parcel.get(3);
        for (int run = 0; run < parcel.get(4); run++) {
          int offset = (int) (parcel.get(2) + run * parcel.get(5));
          slots.read(
              ByteBuffer.wrap(made.get((int) parcel.get(1)), offset, runBytes),
              at + (long) run * runBytes);
        }
        parcels = parcels + 1;
        agent.write(ByteBuffer.wrap(new byte[] {(byte) parcel.get(0)}));
      }
    }
  }

  private static ByteBuffer read(SocketChannel agent, int bytes) throws IOException {
    var buffer = ByteBuffer.allocate(bytes).order(ByteOrder.LITTLE_ENDIAN);
    while (buffer.hasRemaining()) {
      if (agent.read(buffer) < 0) {
        throw new EOFException();
      }
    }
    return buffer.flip();
  }

  /** Returns the elements of the first tensor. */
  List<Long> numbers() {
    var all = ByteBuffer.wrap(tensors.getFirst()).order(ByteOrder.nativeOrder()).asLongBuffer();
    return IntStream.range(0, all.limit()).mapToObj(all::get).toList();
  }

  @Override
  public void close() throws IOException {
    listener.close();
  }
}
