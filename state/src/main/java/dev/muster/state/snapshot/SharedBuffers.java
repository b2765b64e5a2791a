package dev.muster.state.snapshot;

import dev.muster.worker.NamedTensor;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * The buffers of a {@link SnapshotWriter}, for another process that writes the tensors into them
 * itself. A snapshot takes {@link #describe}, {@link #reserve} and {@link #complete}; a reserved
 * buffer that is never completed holds nothing. One thread at a time.
 */
public final class SharedBuffers {
  /** A state's pickled part grows, and the other process would have to map a buffer again. */
  private static final long SLACK_BYTES = 1 << 20;

  /**
   * A buffer in its file.
   *
   * @param offset a multiple of 4096
   * @param dataOffset within the buffer; the tensors follow each other from there without gaps
   */
  public record Region(Path file, long offset, long bytes, long dataOffset) {}

  private final Rotation rotation;
  private SnapshotLayout layout;
  private SnapshotBuffer.Header header;
  private long bytes; // of the snapshot that is described or expected
  private SnapshotFile file;
  private SnapshotBuffer reserved; // null: none

  SharedBuffers(Rotation rotation) {
    this.rotation = rotation;
  }

  /**
   * Begins a snapshot, and returns the size of its buffer.
   *
   * @param tensors their memory is not read
   */
  public long describe(SnapshotPoint point, List<NamedTensor> tensors) {
    point.require();
    abandon();
    layout = SnapshotLayout.packed(tensors);
    header = Save.header(point, rotation.nextSequence(), layout);
    return expect(header.bytes());
  }

  /**
   * Returns the size of a buffer for a snapshot of this size, so that the buffer can be allocated
   * in advance.
   */
  public long expect(long snapshotBytes) {
    bytes = snapshotBytes;
    file = rotation.existing(bytes).orElse(null);
    return bytes + SLACK_BYTES;
  }

  /** Returns the buffers that have space. Their data's offset is unknown, and given as 0. */
  public List<Region> regions() {
    return count() == 0 ? List.of() : allocated().stream().map(b -> region(b, 0)).toList();
  }

  /** Returns whether one of these snapshots is complete here. */
  public boolean holds(Predicate<SnapshotPoint> points) {
    return count() > 0 && allocated().stream().anyMatch(buffer -> buffer.holdsOne(points));
  }

  private Region region(SnapshotBuffer buffer, long dataOffset) {
    return new Region(rotation.path(file), file.offset(buffer), buffer.takenBytes(), dataOffset);
  }

  /** Returns how many buffers have space; 0 if the snapshot needs a new file. */
  public int count() {
    return file == null ? 0 : allocated().size();
  }

  /** Whether the buffers that {@link #count} counts are in shared memory. */
  public boolean isInMemory() {
    return file != null && rotation.isInMemory(file);
  }

  /** See {@link SnapshotWriter#avoidMemory}. */
  public boolean avoidsMemory() {
    return rotation.avoidsMemory();
  }

  private List<SnapshotBuffer> allocated() {
    return file.buffers().stream().filter(buffer -> buffer.takenBytes() > 0).toList();
  }

  /**
   * Takes space and pages for this many buffers in all.
   *
   * @param directory for a new file
   * @throws IllegalStateException there is no space
   */
  public void allocate(int buffers, Path directory) {
    if (count() == 0) {
      file = rotation.create(directory, bytes);
    }
    file.buffers().stream().limit(buffers).forEach(this::take);
  }

  private void take(SnapshotBuffer buffer) {
    if (buffer.takenBytes() < bytes) {
      file.take(buffer, Math.min(file.room(), bytes + SLACK_BYTES));
      buffer.region().asSlice(0, bytes).load();
    }
  }

  /**
   * Takes the oldest buffer that is neither read nor awaited, which may hold the only snapshot.
   *
   * @param awaited whether a reader is still to come for a snapshot
   * @throws IllegalStateException the state has grown, and there is no space
   */
  public Optional<Region> reserve(Predicate<SnapshotPoint> awaited) {
    var oldestFirst =
        allocated().stream()
            .filter(b -> b.sequence() < 0 || !awaited.test(b.read().orElseThrow().point()))
            .sorted(Comparator.comparingLong(SnapshotBuffer::sequence))
            .toList();
    reserved = new Turn(oldestFirst).reserve(this::take).orElse(null);
    return Optional.ofNullable(reserved).map(b -> region(b, header.dataOffset()));
  }

  /**
   * Computes the checksums of the written tensors, and lets readers see the snapshot.
   *
   * @throws IllegalStateException no buffer is reserved for this step, or its file was deleted
   */
  public void complete(long generation, long step) {
    var buffer = reserved;
    abandon();
    if (buffer == null
        || header.point().generation() != generation
        || header.point().step() != step) {
      throw new IllegalStateException("no snapshot buffer is reserved for step " + step);
    }
    buffer.table(header).copyFrom(MemorySegment.ofArray(layout.table()));
    var data = buffer.data(header);
    var sums = buffer.sums(header);
    long number = 0;
    for (var block : layout.blocks()) {
      long at = layout.entries().get(block.tensor()).offset() + block.offset();
      sums.setAtIndex(ValueLayout.JAVA_INT, number++, Checksum.of(data.asSlice(at, block.bytes())));
    }
    buffer.complete(header.with(Checksum.of(buffer.table(header)), Checksum.of(sums)));
    rotation.publish(file);
    rotation.requireVisible();
  }

  void abandon() {
    reserved = null;
  }
}
