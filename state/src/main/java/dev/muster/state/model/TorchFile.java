package dev.muster.state.model;

import static java.nio.ByteOrder.LITTLE_ENDIAN;
import static java.nio.charset.StandardCharsets.UTF_8;

import dev.muster.state.model.Pickle.Node;
import dev.muster.state.storage.Box;
import dev.muster.state.storage.CheckpointReader;
import dev.muster.state.storage.DamagedCheckpointException;
import dev.muster.state.storage.ElementType;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeSet;
import java.util.stream.IntStream;

/**
 * A file of {@code torch.save} within a checkpoint: its pickle, and where each tensor's bytes are
 * stored. The JDK reads a zip archive only from a file of its own, and does not tell an entry's
 * offset.
 */
final class TorchFile {
  private static final int END = 0x06054b50;
  private static final int END_BYTES = 22;
  private static final int LOCATOR_64 = 0x07064b50;
  private static final int LOCATOR_BYTES = 20;
  private static final int HEADER_BYTES = 30;
  private static final int DESCRIPTOR_BYTES_MAX = 24;
  private static final long IN_EXTRA = 0xffffffffL;

  private final CheckpointReader checkpoint;
  private final CheckpointReader.Piece piece;
  private final Map<String, Entry> entries = new HashMap<>(); // by the name below the archive's
  private final TreeSet<Long> starts = new TreeSet<>(); // of all entries, and of the directory
  private final Node root;

  private record Entry(long headerOffset, long sizeBytes) {}

  /**
   * The bytes of one tensor.
   *
   * @param offset of its first element in the shard file
   * @param strides empty if its elements are in row-major order
   */
  record Span(String file, long offset, ElementType type, List<Long> shape, List<Long> strides) {
    long elements() {
      return Box.whole(shape).elements();
    }

    /** Returns the number of elements from the tensor's first to its last in memory. */
    long extent() {
      return strides.isEmpty()
          ? elements()
          : 1
              + IntStream.range(0, shape.size())
                  .mapToLong(at -> (shape.get(at) - 1) * strides.get(at))
                  .sum();
    }

    /** Returns consecutive elements of a tensor in row-major order. */
    Span slice(long first, long count) {
      return new Span(file, offset + first * type.sizeBytes(), type, List.of(count), strides);
    }
  }

  /** Reads the directory and the pickle of the file that this tensor of bytes holds. */
  TorchFile(CheckpointReader checkpoint, String tensor) throws IOException {
    this.checkpoint = checkpoint;
    this.piece = checkpoint.locate(tensor);
    readDirectory();
    var pickle = entry("data.pkl");
    this.root =
        Pickle.parse(
            checkpoint.bytes(piece, dataOffset(pickle), Math.toIntExact(pickle.sizeBytes), true));
  }

  Node root() {
    return root;
  }

  private ByteBuffer read(long offset, long count, boolean mayCheck) throws IOException {
    return ByteBuffer.wrap(checkpoint.bytes(piece, offset, Math.toIntExact(count), mayCheck))
        .order(LITTLE_ENDIAN);
  }

  private void readDirectory() throws IOException {
    long size = piece.tensor().box().elements();
    if (size < END_BYTES + LOCATOR_BYTES) {
      throw malformed();
    }
    var tail = read(size - END_BYTES - LOCATOR_BYTES, END_BYTES + LOCATOR_BYTES, true);
    if (tail.getInt(LOCATOR_BYTES) != END) {
      throw malformed();
    }
    var end64 = tail.getInt(0) == LOCATOR_64 ? read(tail.getLong(8), 56, true) : null;
    long bytes =
        end64 == null ? Integer.toUnsignedLong(tail.getInt(LOCATOR_BYTES + 12)) : end64.getLong(40);
    long offset =
        end64 == null ? Integer.toUnsignedLong(tail.getInt(LOCATOR_BYTES + 16)) : end64.getLong(48);
    starts.add(offset);
    for (var directory = read(offset, bytes, true); directory.hasRemaining(); ) {
      readEntry(directory);
    }
  }

  /** See section 4.3.12 of PKWARE's APPNOTE, and 4.5.3 for values of 4 GiB and more. */
  private void readEntry(ByteBuffer directory) {
    int at = directory.position();
    int nameBytes = directory.getChar(at + 28);
    int extra = at + 46 + nameBytes;
    int end = extra + directory.getChar(at + 30);
    long[] values =
        IntStream.of(24, 20, 42)
            .mapToLong(field -> Integer.toUnsignedLong(directory.getInt(at + field)))
            .toArray();
    for (int field = extra; field < end; field += 4 + directory.getChar(field + 2)) {
      for (int value = 0, next = field + 4;
          directory.getChar(field) == 1 && value < values.length;
          value++) {
        if (values[value] == IN_EXTRA) {
          values[value] = directory.getLong(next);
          next += Long.BYTES;
        }
      }
    }
    var name = new String(directory.array(), at + 46, nameBytes, UTF_8);
    entries.put(name.substring(name.indexOf('/') + 1), new Entry(values[2], values[0]));
    starts.add(values[2]);
    directory.position(end + directory.getChar(at + 32));
  }

  private Entry entry(String name) throws IOException {
    return Optional.ofNullable(entries.get(name)).orElseThrow(this::malformed);
  }

  /**
   * The header is checked against the directory, since a checksum would cost a block for each
   * entry.
   */
  private long dataOffset(Entry entry) throws IOException {
    var header = read(entry.headerOffset, HEADER_BYTES, false);
    long offset = entry.headerOffset + HEADER_BYTES + header.getChar(26) + header.getChar(28);
    long gap = starts.higher(entry.headerOffset) - offset - entry.sizeBytes;
    if (gap < 0 || gap > DESCRIPTOR_BYTES_MAX || gap % Long.BYTES != 0) {
      throw malformed();
    }
    return offset;
  }

  private DamagedCheckpointException malformed() {
    return new DamagedCheckpointException("not a file of torch.save: " + piece.tensor().name());
  }

  /** Returns whether a value of the pickle is a dense tensor or such a parameter. */
  static boolean isTensor(Object value) {
    return rebuilt(value) != null;
  }

  private static Node rebuilt(Object value) {
    if (!(value instanceof Node node) || node.arguments.isEmpty()) {
      return null;
    }
    if (node.type.equals("torch._tensor._rebuild_from_type_v2")) { // a tensor with attributes
      var maker = (Node) node.arguments.getFirst();
      return rebuilt(maker.construct(Pickle.elements(node.arguments.get(2)).toArray()));
    }
    return node.type.startsWith("torch._utils._rebuild_parameter")
        ? rebuilt(node.arguments.getFirst())
        : node.type.matches("torch\\._utils\\._rebuild_tensor_v[23]") ? node : null;
  }

  /**
   * Returns where a tensor of the pickle is stored.
   *
   * @throws UnexportableException it is no dense tensor of a type that safetensors has
   */
  Span span(Object value) throws IOException {
    var tensor = rebuilt(value);
    if (tensor == null) {
      throw new UnexportableException("it has a sparse or quantized tensor");
    }
    var storage = Pickle.elements(tensor.arguments.getFirst());
    var type = TorchTypes.of(tensor.type.endsWith("3") ? tensor.arguments.get(6) : storage.get(1));
    var shape = Pickle.numbers(tensor.arguments.get(2));
    var strides = Pickle.numbers(tensor.arguments.get(3));
    var entry = entry("data/" + storage.get(2));
    long first = ((Number) tensor.arguments.get(1)).longValue();
    long offset = piece.tensor().offset() + dataOffset(entry) + first * type.sizeBytes();
    var span =
        new Span(
            piece.file(), offset, type, shape, isRowMajor(shape, strides) ? List.of() : strides);
    if (span.elements() > 0 && (first + span.extent()) * type.sizeBytes() > entry.sizeBytes) {
      throw malformed();
    }
    return span;
  }

  private static boolean isRowMajor(List<Long> shape, List<Long> strides) {
    long expected = 1;
    for (int axis = shape.size() - 1; axis >= 0; axis--) {
      if (shape.get(axis) > 1 && strides.get(axis) != expected) {
        return shape.contains(0L);
      }
      expected *= shape.get(axis);
    }
    return true;
  }
}
