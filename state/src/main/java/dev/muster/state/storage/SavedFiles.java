package dev.muster.state.storage;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Map;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.regex.Pattern;

/**
 * A checkpoint that consists of the files of a framework's own save. Each file is a tensor of bytes
 * named {@code muster.file.RANK/PATH}, and each rank adds a note, {@code muster.files.RANK.json}.
 */
public final class SavedFiles {
  private static final String NOTE = "muster.files.";
  private static final Pattern FILE =
      Pattern.compile("muster\\.file\\.(\\d{1,9})/(.*)", Pattern.DOTALL);
  private static final Set<String> UNSAFE = Set.of("", ".", "..");
  private static final long SLAB_BYTES = 8 << 20;

  private record Source(int rank, Manifest.Tensor tensor) {}

  private final CheckpointReader checkpoint;
  private final Map<String, Source> byPath = new TreeMap<>();

  /**
   * Lists the files. If two files have one path, the lower rank's file counts.
   *
   * @throws DamagedCheckpointException a path would lead out of its folder
   */
  public SavedFiles(CheckpointReader checkpoint) throws DamagedCheckpointException {
    this.checkpoint = checkpoint;
    for (var tensor : checkpoint.tensors()) {
      var name = FILE.matcher(tensor.name());
      if (name.matches()) {
        requireFile(tensor, name.group(2));
        byPath.merge(
            name.group(2),
            new Source(Integer.parseInt(name.group(1)), tensor),
            (one, other) -> one.rank() < other.rank() ? one : other);
      }
    }
  }

  private static void requireFile(Manifest.Tensor tensor, String path)
      throws DamagedCheckpointException {
    if (tensor.dtype() != ElementType.U8
        || path.indexOf(0) >= 0
        || Arrays.stream(path.split("/", -1)).anyMatch(UNSAFE::contains)) {
      throw new DamagedCheckpointException(
          "not a file inside the checkpoint's folder: tensor=" + tensor.name());
    }
  }

  /** Returns whether a tensor of this name shows that its state consists of files. */
  public static boolean isNote(String name) {
    return name.startsWith(NOTE);
  }

  /** Returns whether the checkpoint consists of files. */
  public static boolean areIn(CheckpointReader checkpoint) {
    return checkpoint.tensors().stream().anyMatch(tensor -> isNote(tensor.name()));
  }

  /** Returns the name of the tensor that holds each file, by the file's path. */
  public SortedMap<String, String> tensors() {
    var names = new TreeMap<String, String>();
    byPath.forEach((path, source) -> names.put(path, source.tensor().name()));
    return names;
  }

  /** Returns the number of files. */
  public int count() {
    return byPath.size();
  }

  /**
   * Writes all files or none.
   *
   * @param folder absent or empty
   */
  public void export(Path folder) throws IOException {
    var target = folder.toAbsolutePath().normalize();
    var draft = Files.createTempDirectory(target.getParent(), ".export-");
    try (var arena = Arena.ofConfined()) {
      var root = Files.createDirectory(draft.resolve("files")); // with the user's usual permissions
      var staging = arena.allocate(SLAB_BYTES);
      for (var file : byPath.entrySet()) {
        write(
            file.getValue().tensor(), root.resolve(file.getKey()), draft.resolve("next"), staging);
      }
      Files.move(root, target, StandardCopyOption.ATOMIC_MOVE);
    } finally {
      try (var left = Files.walk(draft)) {
        left.sorted(Comparator.reverseOrder()).forEach(path -> path.toFile().delete());
      }
    }
  }

  private void write(Manifest.Tensor tensor, Path file, Path temporary, MemorySegment staging)
      throws IOException {
    Files.createDirectories(file.getParent());
    var whole = Box.whole(tensor.shape());
    try (var pending = new AtomicFile(new PosixDisk(), file, temporary);
        var out = new RangeCollector(pending, whole.elements())) {
      BoxSlabs.<IOException>forEach(
          whole,
          whole,
          1,
          SLAB_BYTES,
          slab -> {
            var memory = staging.asSlice(0, slab.box().elements());
            checkpoint.read(tensor.name(), slab.box(), memory);
            for (var bytes = memory.asByteBuffer(); bytes.hasRemaining(); ) {
              out.write(bytes);
            }
          });
      pending.finish();
    }
  }
}
