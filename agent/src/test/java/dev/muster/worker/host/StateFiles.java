package dev.muster.worker.host;

import com.fasterxml.jackson.databind.json.JsonMapper;
import dev.muster.state.restore.Wanted;
import dev.muster.state.storage.Box;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Makes a state file of one tensor, as a rank does. */
final class StateFiles {
  private StateFiles() {}

  /** Returns the memory of the tensor. */
  static MemorySegment create(Path file, Wanted tensor, Arena arena) throws IOException {
    var offsets = tensor.box().sides().stream().map(Box.Side::from);
    var part = Map.of(tensor.name(), text(tensor.shape().stream()) + "@" + text(offsets));
    var entry =
        Map.of(
            "dtype",
            tensor.type(),
            "shape",
            tensor.box().shape(),
            "data_offsets",
            List.of(0L, tensor.bytes()));
    boolean isWhole = tensor.box().equals(Box.whole(tensor.shape()));
    var json =
        new JsonMapper()
            .writeValueAsString(
                Map.of("__metadata__", isWhole ? Map.of() : part, tensor.name(), entry));
    var text = (json + " ".repeat(-json.length() & 7)).getBytes(StandardCharsets.UTF_8);
    var head = ByteBuffer.allocate(Long.BYTES + text.length).order(ByteOrder.LITTLE_ENDIAN);
    Files.deleteIfExists(file);
    Files.write(file, head.putLong(text.length).put(text).array());
    try (var channel = FileChannel.open(file, StandardOpenOption.READ, StandardOpenOption.WRITE)) {
      return channel.map(FileChannel.MapMode.READ_WRITE, head.capacity(), tensor.bytes(), arena);
    }
  }

  private static String text(Stream<Long> numbers) {
    return numbers.map(String::valueOf).collect(Collectors.joining(","));
  }
}
