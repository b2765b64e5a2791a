package dev.muster.worker.host;

import com.fasterxml.jackson.core.JsonFactory;
import dev.muster.state.restore.Target;
import dev.muster.state.restore.Wanted;
import dev.muster.state.storage.Sink;
import java.io.ByteArrayOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * Hands tensors to a rank through a few ring slots in shared memory, from which the rank copies
 * into its live tensors. Fresh pages for a whole state would cost several times as much as the
 * copy. The format is in docs/internals/worker-protocol.md. Any thread.
 *
 * <p>A rank that no longer listens causes an {@link UncheckedIOException}, because readers take an
 * {@link IOException} for a defect of the saved state.
 */
final class Ring implements AutoCloseable {
  private static final int SLOTS = 8;
  private static final long SLOT_BYTES_MAX = 1 << 20; // a block of a snapshot or a shard
  private static final int PARCEL_FIELDS = 6;
  private static final JsonFactory JSON = new JsonFactory();

  private final List<Wanted> tensors;
  private final long slotBytes;
  private final Arena arena = Arena.ofShared();
  private final SocketChannel rank;
  private MemorySegment slots; // null before the ring is offered

  /** Connects to the rank. */
  Ring(Path socket, List<Wanted> tensors) {
    this.tensors = tensors;
    long largest = tensors.stream().mapToLong(Wanted::bytes).max().orElse(0);
    this.slotBytes = Math.clamp(largest, 1, SLOT_BYTES_MAX);
    try {
      this.rank = SocketChannel.open(UnixDomainSocketAddress.of(socket));
    } catch (IOException e) {
      throw gone(e);
    }
  }

  /** Returns the size of the file that {@link #offer} makes. */
  long fileBytes() {
    return SLOTS * slotBytes;
  }

  /** Makes the ring slots in a new file, which is deleted once the rank has mapped it. */
  List<Target> offer(Path file) throws IOException {
    try (var channel =
        FileChannel.open(
            file,
            StandardOpenOption.CREATE_NEW,
            StandardOpenOption.READ,
            StandardOpenOption.WRITE)) {
      var zeros = ByteBuffer.allocate((int) slotBytes);
      while (channel.position() < fileBytes()) { // a mapping would fault on a full file system
        channel.write(zeros.clear());
      }
      slots = channel.map(FileChannel.MapMode.READ_WRITE, 0, fileBytes(), arena);
      var table = table(file);
      send(numbers(1).putLong(table.length).flip());
      send(ByteBuffer.wrap(table));
      receive();
    } finally {
      Files.deleteIfExists(file);
    }
    return IntStream.range(0, tensors.size())
        .mapToObj(number -> new Target(tensors.get(number), new Tensor(number)))
        .toList();
  }

  /** Jackson's data binding would first inspect classes, while the rank waits. */
  private byte[] table(Path file) throws IOException {
    var bytes = new ByteArrayOutputStream();
    try (var out = JSON.createGenerator(bytes)) {
      out.writeStartObject();
      out.writeStringField("file", file.toString());
      out.writeNumberField("slots", SLOTS);
      out.writeArrayFieldStart("tensors");
      for (var tensor : tensors) {
        long[] shape = tensor.box().shape().stream().mapToLong(side -> side).toArray();
        out.writeStartArray();
        out.writeString(tensor.name());
        out.writeString(tensor.type().name());
        out.writeArray(shape, 0, shape.length);
        out.writeEndArray();
      }
      out.writeEndArray();
      out.writeEndObject();
    }
    return bytes.toByteArray();
  }

  /** Waits until the rank has copied everything, and has therefore returned all ring slots. */
  void drain() {
    for (int slot = 0; slot < SLOTS; slot++) {
      receive();
    }
  }

  private static ByteBuffer numbers(int count) {
    return ByteBuffer.allocate(count * Long.BYTES).order(ByteOrder.LITTLE_ENDIAN);
  }

  /** A blocking channel writes a buffer whole, and one buffer at a time. */
  private void send(ByteBuffer bytes) {
    try {
      rank.write(bytes);
    } catch (IOException e) {
      throw gone(e);
    }
  }

  private int receive() {
    var one = ByteBuffer.allocate(1);
    try {
      if (rank.read(one) < 1) {
        throw new EOFException("the connection is closed");
      }
    } catch (IOException e) {
      throw gone(e);
    }
    return one.get(0);
  }

  private static UncheckedIOException gone(IOException cause) {
    return new UncheckedIOException("the rank no longer waits for its state: " + cause, cause);
  }

  /** Wakes the threads that wait for the rank. */
  void cancel() {
    try {
      rank.close();
    } catch (IOException e) {
      throw gone(e);
    }
  }

  /** Called when no thread writes any more. */
  @Override
  public void close() {
    try (arena) {
      cancel();
    }
  }

  private final class Tensor implements Sink {
    private final int number;

    Tensor(int number) {
      this.number = number;
    }

    @Override
    public void take(Consumer<Writer> block) {
      var parcel = new Parcel(number);
      block.accept(parcel);
      parcel.post();
    }

    @Override
    public boolean isConfined() {
      return false;
    }
  }

  /**
   * Runs of bytes of equal length and equal distance, which share a ring slot. The rank copies them
   * in one call, so a tensor that was saved in columns does not cost a call for each row.
   */
  private final class Parcel implements Sink.Writer {
    private final int tensor;
    private int slot;
    private long offset; // of the first run in the tensor
    private long runBytes;
    private long runs; // 0: the parcel has no ring slot
    private long stride;

    Parcel(int tensor) {
      this.tensor = tensor;
    }

    @Override
    public void write(MemorySegment block, long blockOffset, long boxOffset, long bytes) {
      boolean extendsRun = runs == 1 && boxOffset == offset + runBytes;
      boolean addsRun =
          runs > 0 && bytes == runBytes && (runs == 1 || boxOffset == offset + runs * stride);
      if (!extendsRun && !addsRun) {
        post();
        slot = receive();
        offset = boxOffset;
        runBytes = bytes;
        stride = 0;
      }
      var room = slots.asSlice(slot * slotBytes, slotBytes);
      MemorySegment.copy(block, blockOffset, room, runs * runBytes, bytes);
      if (extendsRun) {
        runBytes += bytes;
      } else if (++runs == 2) {
        stride = boxOffset - offset;
      }
    }

    void post() {
      if (runs > 0) {
        var fields = numbers(PARCEL_FIELDS).putLong(slot).putLong(tensor).putLong(offset);
        send(fields.putLong(runBytes).putLong(runs).putLong(stride).flip());
        runs = 0;
      }
    }
  }
}
