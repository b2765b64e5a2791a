package dev.muster.state.storage;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * Makes one safetensors file of whole tensors from a checkpoint's shards, for readers that know
 * nothing of shards. Memory: a small buffer, whatever the size.
 */
public final class Export {
  private static final long SLAB_BYTES = 8 << 20;
  private static final String FORMAT = "format";
  private static final String STEP = "step";
  private static final String RANK_RECORD = "muster.rank."; // python/muster/_state/records.py

  private final CheckpointReader checkpoint;
  private final Map<String, Manifest.Tensor> sources = new HashMap<>();
  private final Map<String, Tensor> permuted = new HashMap<>();
  private final List<TensorSpec> specs = new ArrayList<>();

  private Export(CheckpointReader checkpoint, List<Tensor> tensors) {
    this.checkpoint = checkpoint;
    var stored = new HashMap<String, Manifest.Tensor>();
    checkpoint.tensors().forEach(tensor -> stored.put(tensor.name(), tensor));
    for (var tensor : tensors) {
      var source = stored.get(tensor.stored());
      sources.put(tensor.name(), source);
      if (!tensor.strides().isEmpty()) {
        permuted.put(tensor.name(), tensor);
      }
      specs.add(new TensorSpec(tensor.name(), source.dtype(), tensor.shape()));
    }
  }

  /**
   * A tensor of the exported file.
   *
   * @param stored its name in the checkpoint
   * @param shape with as many elements as it has there
   * @param strides in elements of the stored vector; empty if the elements are in row-major order
   */
  public record Tensor(String name, String stored, List<Long> shape, List<Long> strides) {
    /** A tensor whose elements are in row-major order. */
    public Tensor(String name, String stored, List<Long> shape) {
      this(name, stored, shape, List.of());
    }
  }

  /**
   * Exports all tensors under their own names, except the records of single ranks.
   *
   * @param target replaced when it is there, atomically
   * @throws IOException definite unless the message says otherwise: a former file is still there
   */
  public static void write(CheckpointReader checkpoint, Path target) throws IOException {
    write(checkpoint, all(checkpoint), target);
  }

  /** Exports these tensors, in the same way. */
  public static void write(CheckpointReader checkpoint, List<Tensor> tensors, Path target)
      throws IOException {
    var disk = new PosixDisk();
    var file = target.toAbsolutePath().normalize();
    var temporary = file.resolveSibling("." + file.getFileName() + ".tmp");
    disk.delete(temporary); // of an export that was killed
    try (var out = new AtomicFile(disk, file, temporary)) {
      new Export(checkpoint, tensors).writeTo(out);
      out.finish();
    }
  }

  /** The tensors that a plain export has. */
  public static List<Tensor> all(CheckpointReader checkpoint) {
    return checkpoint.tensors().stream()
        .filter(t -> !t.name().startsWith(RANK_RECORD))
        .map(t -> new Tensor(t.name(), t.name(), t.shape()))
        .toList();
  }

  /** Whether a file is a former export, which a newer one may replace. */
  public static boolean made(Path file) {
    try (var channel = FileChannel.open(file)) {
      var metadata =
          SafetensorsReader.header(new PosixFile(file, channel, new Mount(file))).metadata();
      return metadata.keySet().containsAll(Set.of(FORMAT, STEP));
    } catch (IOException other) {
      return false;
    }
  }

  private void writeTo(PendingFile out) throws IOException {
    var header = SafetensorsHeader.layOut(specs, metadata());
    try (var ranges = new RangeCollector(out, header.sizeBytes());
        var arena = Arena.ofConfined()) {
      var writer = new SafetensorsWriter(ranges, header);
      var staging = arena.allocate(SLAB_BYTES, 64);
      for (var placed : header.tensors()) {
        var spec = placed.spec();
        var source = sources.get(spec.name());
        var whole = Box.whole(source.shape());
        int elementBytes = spec.type().sizeBytes();
        if (permuted.containsKey(spec.name())) {
          writePermuted(permuted.get(spec.name()), source, writer, staging);
          continue;
        }
        BoxSlabs.<IOException>forEach(
            whole,
            whole,
            elementBytes,
            SLAB_BYTES,
            slab -> {
              var memory = staging.asSlice(0, slab.box().elements() * elementBytes);
              checkpoint.read(source.name(), slab.box(), memory);
              writer.write(spec.name(), memory);
            });
      }
      writer.finish();
    }
  }

  /** A permuted tensor, such as one in {@code channels_last}, takes memory of its own size. */
  private void writePermuted(
      Tensor tensor, Manifest.Tensor source, SafetensorsWriter writer, MemorySegment staging)
      throws IOException {
    var whole = Box.whole(source.shape());
    int size = source.dtype().sizeBytes();
    long[] shape = tensor.shape().stream().mapToLong(Long::longValue).toArray();
    long[] strides = tensor.strides().stream().mapToLong(Long::longValue).toArray();
    try (var arena = Arena.ofConfined()) {
      var stored = arena.allocate(whole.elements() * size);
      checkpoint.read(source.name(), whole, stored);
      long count = Box.product(shape);
      for (long first = 0; first < count; first += SLAB_BYTES / size) {
        long taken = Math.min(SLAB_BYTES / size, count - first);
        for (long at = 0; at < taken; at++) {
          MemorySegment.copy(
              stored, placeOf(first + at, shape, strides) * size, staging, at * size, size);
        }
        writer.write(tensor.name(), staging.asSlice(0, taken * size));
      }
    }
  }

  private static long placeOf(long element, long[] shape, long[] strides) {
    long place = 0;
    long rest = element;
    for (int axis = shape.length - 1; axis >= 0; axis--) {
      place += rest % shape[axis] * strides[axis];
      rest /= shape[axis];
    }
    return place;
  }

  /** The usual loaders refuse a file that does not name the library whose format it has. */
  private Map<String, String> metadata() {
    return Map.of(FORMAT, "pt", STEP, "" + checkpoint.manifest().step());
  }
}
