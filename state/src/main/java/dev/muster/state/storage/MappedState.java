package dev.muster.state.storage;

import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.nio.channels.FileChannel.MapMode;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.TreeMap;

/**
 * What one rank holds of a state, as a safetensors file in memory that two processes share: one
 * fills it, the other reads it, and neither needs more than a JSON parser. Of a tensor that is
 * spread over ranks the file has a part, and the {@link WholeShape} under its name in the metadata.
 * Any thread.
 */
public final class MappedState {
  private MappedState() {}

  /**
   * What another process has written; valid as long as the arena.
   *
   * @throws DamagedCheckpointException it is no whole safetensors file, or says nonsense of a part
   */
  public static List<NamedTensor> read(Path file, Arena arena) throws IOException {
    try (var channel = FileChannel.open(file, StandardOpenOption.READ)) {
      var header = SafetensorsReader.header(new PosixFile(file, channel));
      return tensors(header, channel.map(MapMode.READ_ONLY, 0, channel.size(), arena));
    }
  }

  /**
   * Makes the file with room for these tensors; who still looks at a former one keeps that.
   *
   * @return their memory, valid as long as the arena
   */
  public static List<NamedTensor> create(Path file, Collection<Wanted> wanted, Arena arena)
      throws IOException {
    var header = header(wanted);
    Files.deleteIfExists(file);
    try (var channel =
        FileChannel.open(
            file,
            StandardOpenOption.CREATE_NEW,
            StandardOpenOption.READ,
            StandardOpenOption.WRITE)) {
      var memory = channel.map(MapMode.READ_WRITE, 0, header.sizeBytes(), arena);
      var json = SafetensorsJson.encode(header.tensors(), header.metadata());
      MemorySegment.copy(MemorySegment.ofArray(json), 0, memory, 0, json.length);
      return tensors(header, memory);
    }
  }

  /** What {@link #create} takes. */
  public static long sizeBytes(Collection<Wanted> wanted) {
    return header(wanted).sizeBytes();
  }

  private static SafetensorsHeader header(Collection<Wanted> wanted) {
    var parts = new TreeMap<String, String>();
    for (var tensor : wanted) {
      if (!tensor.box().equals(Box.whole(tensor.shape()))) {
        parts.put(tensor.name(), WholeShape.of(tensor).text());
      }
    }
    return SafetensorsHeader.layOut(wanted.stream().map(Wanted::inFile).toList(), parts);
  }

  /**
   * A tensor to make room for.
   *
   * @param shape of the whole tensor over all ranks
   * @param box the part of it
   */
  public record Wanted(String name, ElementType type, List<Long> shape, Box box) {
    /** As another process has asked for it. */
    public static Wanted like(NamedTensor tensor) {
      return new Wanted(
          tensor.name(),
          tensor.stored(),
          Arrays.stream(tensor.globalShape()).boxed().toList(),
          Box.of(tensor.box()));
    }

    /** All of it. */
    public static Wanted whole(String name, ElementType type, List<Long> shape) {
      return new Wanted(name, type, shape, Box.whole(shape));
    }

    private TensorSpec inFile() {
      return new TensorSpec(name, type, box.shape());
    }
  }

  private static List<NamedTensor> tensors(SafetensorsHeader header, MemorySegment memory)
      throws DamagedCheckpointException {
    var tensors = new ArrayList<NamedTensor>();
    for (var placed : header.tensors()) {
      var spec = placed.spec();
      var data = memory.asSlice(header.dataStart() + placed.offset(), spec.sizeBytes());
      tensors.add(tensor(spec, header.metadata().get(spec.name()), data));
    }
    return tensors;
  }

  /**
   * @param part null: the tensor is whole, and the same on all ranks
   */
  private static NamedTensor tensor(TensorSpec spec, String part, MemorySegment data)
      throws DamagedCheckpointException {
    var whole = part == null ? WholeShape.whole(spec) : WholeShape.parse(spec, part);
    var type = spec.type();
    return new NamedTensor(
        spec.name(), type.computed(), whole.shape(), whole.bounds(spec), data, part == null, type);
  }
}
