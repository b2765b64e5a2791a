package dev.muster.state.storage;

import dev.muster.worker.NamedTensor;
import java.io.Closeable;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * Reads boxes of tensors from a checkpoint, whichever layout wrote it. The manifest is checked; the
 * bytes are only with {@link #checking}, see also {@link Catalog#verify}. One thread.
 */
public final class CheckpointReader implements Closeable {
  private static final long SLAB_BYTES = 8 << 20;

  /** A box of a tensor, and the shard that holds it. */
  public record Piece(String file, Manifest.Tensor tensor) {}

  private final CheckpointStorage storage;
  private final Manifest manifest;

  /** By name of the tensor; one piece of each box, copies are left out. */
  private final Map<String, Map<Box, Piece>> pieces = new HashMap<>();

  private final Map<String, StoredFile> open = new HashMap<>();
  private final Arena arena = Arena.ofConfined();
  private final Map<String, StoredFile> checked = new HashMap<>();
  private MemorySegment staging = MemorySegment.NULL;
  private boolean checks;

  private CheckpointReader(CheckpointStorage storage, Manifest manifest) {
    this.storage = storage;
    this.manifest = manifest;
    for (var shard : manifest.shards()) {
      shard.tensors().forEach(tensor -> define(new Piece(shard.file(), tensor)));
    }
  }

  /**
   * @throws java.nio.file.NoSuchFileException there is no checkpoint of this step
   * @throws DamagedCheckpointException its manifest is damaged
   */
  public static CheckpointReader open(CheckpointStorage storage, long step) throws IOException {
    return new CheckpointReader(storage, manifest(storage, step));
  }

  /** Reads only the manifest, with the exceptions of {@link #open}. */
  public static Manifest manifest(CheckpointStorage storage, long step) throws IOException {
    return manifest(storage, step, CheckpointStorage.MANIFEST);
  }

  static Manifest manifest(CheckpointStorage storage, long step, String name) throws IOException {
    try (var file = storage.open(step, name)) {
      var json = new byte[Math.toIntExact(file.sizeBytes())];
      file.read(0, MemorySegment.ofArray(json));
      var manifest = ManifestJson.decode(file.name(), json);
      if (manifest.step() != step) {
        throw new DamagedCheckpointException(
            "manifest of another step: file="
                + file.name()
                + " expectedStep="
                + step
                + " actualStep="
                + manifest.step());
      }
      return manifest;
    }
  }

  /**
   * Has all later reads compare the checksums of the blocks that they touch.
   *
   * @return false for a checkpoint of an earlier release, which has only those of whole files
   */
  public boolean checking() {
    checks = manifest.shards().stream().noneMatch(shard -> shard.blockCrc32c().isEmpty());
    return checks;
  }

  /** Adds a piece, such as that of a tensor which lies within a framework's file. */
  public void define(Piece piece) {
    pieces
        .computeIfAbsent(piece.tensor.name(), name -> new LinkedHashMap<>())
        .putIfAbsent(piece.tensor.box(), piece);
  }

  /** Returns where a tensor lies that one shard has whole. */
  public Piece locate(String name) throws DamagedCheckpointException {
    var whole = pieces.get(name).get(Box.whole(tensor(name).shape()));
    if (whole == null) {
      throw new DamagedCheckpointException("no shard has all of a tensor: tensor=" + name);
    }
    return whole;
  }

  /**
   * Returns bytes of a piece.
   *
   * @param mayCheck false spares reading a whole block, for a caller that checks the bytes itself
   */
  public byte[] bytes(Piece piece, long offset, int count, boolean mayCheck) throws IOException {
    if (offset < 0 || count < 0 || offset + count > piece.tensor.sizeBytes()) {
      throw new DamagedCheckpointException("a file ends too early: tensor=" + piece.tensor.name());
    }
    var bytes = new byte[count];
    (mayCheck ? file(piece.file) : unchecked(piece.file))
        .read(piece.tensor.offset() + offset, MemorySegment.ofArray(bytes));
    return bytes;
  }

  public Manifest manifest() {
    return manifest;
  }

  /**
   * Fills the tensor's memory with its box.
   *
   * @throws DamagedCheckpointException the checkpoint has no such tensor of this type and shape
   */
  public void read(NamedTensor target) throws IOException {
    var shape = Arrays.stream(target.globalShape()).boxed().toList();
    var found = tensor(target.name());
    if (found.dtype() != target.stored() || !found.shape().equals(shape)) {
      throw new DamagedCheckpointException(
          "checkpoint holds another tensor of this name: step="
              + manifest.step()
              + " tensor="
              + target.name()
              + " expected="
              + target.stored()
              + shape
              + " actual="
              + found.dtype()
              + found.shape());
    }
    read(target.name(), Box.of(target.box()), target.memory());
  }

  /**
   * @param box inside the tensor
   * @param target of exactly the box, row-major
   */
  public void read(String name, Box box, MemorySegment target) throws IOException {
    var tensor = tensor(name);
    if (!Box.whole(tensor.shape()).contains(box)) {
      throw new IllegalArgumentException(
          "box outside of its tensor: tensor=" + name + " shape=" + tensor.shape() + " box=" + box);
    }
    BoxCopy.requireSize(name, target, box, tensor.dtype().sizeBytes());
    for (var piece : pieces.get(name).values()) {
      read(piece, box, target);
    }
  }

  /** Each tensor once, as the first shard that has it describes it. */
  public List<Manifest.Tensor> tensors() {
    return pieces.values().stream().map(p -> p.values().iterator().next().tensor()).toList();
  }

  private Manifest.Tensor tensor(String name) throws DamagedCheckpointException {
    var found = pieces.get(name);
    if (found == null) {
      throw new DamagedCheckpointException(
          "checkpoint has no such tensor: step=" + manifest.step() + " tensor=" + name);
    }
    return found.values().iterator().next().tensor();
  }

  /**
   * Reads what a piece and {@code box} have in common.
   *
   * @param target of exactly the box, row-major; the rest of it stays
   */
  private void read(Piece piece, Box box, MemorySegment target) throws IOException {
    var source = piece.tensor.box();
    int elementBytes = piece.tensor.dtype().sizeBytes();
    var common = source.intersect(box);
    if (common.isEmpty()) {
      return;
    }
    var file = file(piece.file);
    if (BoxCopy.runBytes(source, box, elementBytes) >= file.seekBytes()) {
      BoxCopy.<IOException>forEachRun(
          source,
          box,
          elementBytes,
          (from, to, size) -> file.read(piece.tensor.offset() + from, target.asSlice(to, size)));
    } else {
      BoxSlabs.<IOException>forEach(
          source,
          common.get(),
          elementBytes,
          SLAB_BYTES,
          slab -> {
            var memory = staging(slab.box().elements() * elementBytes);
            file.read(piece.tensor.offset() + slab.offset(), memory);
            BoxCopy.copy(memory, slab.box(), target, box, elementBytes);
          });
    }
  }

  private MemorySegment staging(long sizeBytes) {
    if (staging.byteSize() < sizeBytes) { // doubles, so what is left behind is less than it
      staging = arena.allocate(Math.min(SLAB_BYTES, 2 * Long.highestOneBit(sizeBytes)), 64);
    }
    return staging.asSlice(0, sizeBytes);
  }

  private StoredFile file(String name) throws IOException {
    if (checks && !checked.containsKey(name)) {
      var shard = manifest.shards().stream().filter(each -> each.file().equals(name)).findFirst();
      checked.put(name, new CheckedFile(unchecked(name), shard.orElseThrow()));
    }
    return checks ? checked.get(name) : unchecked(name);
  }

  private StoredFile unchecked(String name) throws IOException {
    var file = open.get(name);
    if (file == null) {
      file = new ReadAhead(storage.open(manifest.step(), name));
      open.put(name, file);
    }
    return file;
  }

  @Override
  public void close() throws IOException {
    arena.close();
    IOException first = null;
    for (var file : open.values()) {
      try {
        file.close();
      } catch (IOException e) {
        first = first == null ? e : first;
      }
    }
    if (first != null) {
      throw first;
    }
  }
}
