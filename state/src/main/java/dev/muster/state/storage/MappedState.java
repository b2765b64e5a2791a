package dev.muster.state.storage;

import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.nio.channels.FileChannel.MapMode;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;

/**
 * One rank's part of a state, as a safetensors file in memory that two processes share: the rank
 * fills it, its agent reads it, and neither needs more than a JSON parser. For a tensor that is
 * spread over ranks, the file has a part, and the {@link WholeShape} under its name in the
 * metadata. Any thread.
 */
public final class MappedState {
  private MappedState() {}

  /**
   * Returns the tensors that another process has written; valid as long as the arena.
   *
   * @throws DamagedCheckpointException the file is no whole safetensors file, or describes a part
   *     wrongly
   */
  public static List<NamedTensor> read(Path file, Arena arena) throws IOException {
    try (var channel = FileChannel.open(file, StandardOpenOption.READ)) {
      var header = SafetensorsReader.header(new PosixFile(file, channel, new Mount(file)));
      return tensors(header, channel.map(MapMode.READ_ONLY, 0, channel.size(), arena));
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
   * Describes one tensor of the file.
   *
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
