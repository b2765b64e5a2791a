package dev.muster.state.restore;

import dev.muster.state.snapshot.PinnedSnapshot;
import dev.muster.state.snapshot.SnapshotDamagedException;
import dev.muster.state.snapshot.SnapshotLayout;
import dev.muster.state.snapshot.SnapshotPlaces;
import dev.muster.state.snapshot.SnapshotReader;
import dev.muster.state.storage.Box;
import dev.muster.state.storage.BoxCopy;
import dev.muster.state.storage.ElementType;
import dev.muster.state.storage.MovedBytes;
import dev.muster.state.storage.TransferPools;
import dev.muster.state.transfer.Transfer;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Gatherers;
import java.util.stream.Stream;

/**
 * The snapshots of one step and generation that lie on this host, those of its own ranks and those
 * that were copied here, pinned as long as this is open. The lease of all of them goes on while any
 * of them is read.
 */
public final class SnapshotSource implements StateSource {
  private static final int BLOCKS_PER_TRANSFER = 8;

  private final long generation;
  private final long step;
  private final List<SnapshotReader> readers = new ArrayList<>();
  private final List<PinnedSnapshot> snapshots = new ArrayList<>();
  private final List<Piece> pieces = new ArrayList<>();
  private final List<String> absent = new ArrayList<>();

  private SnapshotSource(long generation, long step) {
    this.generation = generation;
    this.step = step;
  }

  /**
   * Pins what is there; what is not, or is damaged, is {@link #absent} and decides nothing by
   * itself.
   *
   * @param names of snapshots, the preferred ones first: usually the rank's own one
   * @throws UnusableStateException they are of groups of different sizes
   */
  public static SnapshotSource open(
      SnapshotPlaces places, List<String> names, long generation, long step) throws IOException {
    var source = new SnapshotSource(generation, step);
    try {
      names.forEach(name -> source.add(places, name));
      source.requireOneGroup();
      return source;
    } catch (IOException | RuntimeException e) {
      source.close();
      throw e;
    }
  }

  private void add(SnapshotPlaces places, String name) {
    try {
      SnapshotReader.open(places, name)
          .ifPresentOrElse(r -> add(r, name), () -> miss(name, "none"));
    } catch (SnapshotDamagedException | UncheckedIOException e) {
      miss(name, e.getMessage());
    }
  }

  private void add(SnapshotReader reader, String name) {
    readers.add(reader);
    reader
        .of(generation, step)
        .ifPresentOrElse(this::add, () -> miss(name, "has only other steps"));
  }

  private void add(PinnedSnapshot snapshot) {
    snapshots.add(snapshot);
    snapshot.layout().entries().forEach(e -> pieces.add(new InMemory(snapshot, e)));
  }

  private void miss(String name, String reason) {
    absent.add("snapshot=" + name + " (" + reason + ")");
  }

  private void requireOneGroup() throws UnusableStateException {
    var sizes = snapshots.stream().map(s -> s.point().worldSize()).distinct().toList();
    if (sizes.size() > 1) {
      throw new UnusableStateException(
          "snapshots of one generation are of groups of different sizes: generation="
              + generation
              + " step="
              + step
              + " worldSizes="
              + sizes
              + " files="
              + snapshots.stream().map(PinnedSnapshot::file).toList());
    }
  }

  private record InMemory(PinnedSnapshot snapshot, SnapshotLayout.Entry entry) implements Piece {
    @Override
    public String name() {
      return entry.name();
    }

    @Override
    public ElementType type() {
      return entry.stored();
    }

    @Override
    public List<Long> shape() {
      return Arrays.stream(entry.globalShape()).boxed().toList();
    }

    @Override
    public Box box() {
      return Box.of(entry.box());
    }

    @Override
    public String file() {
      return snapshot.file().toString();
    }
  }

  /** One block of a tensor in a snapshot, and where it goes. */
  private record Block(Copy copy, int number) {
    /** The block is still in the processor's cache when it is copied. */
    void verifyAndCopy() {
      var piece = (InMemory) copy.piece();
      var bytes = piece.snapshot.verified(piece.entry, number);
      long offset = (long) number * SnapshotLayout.BLOCK_BYTES;
      BoxCopy.copyBlock(
          bytes, offset, piece.box(), copy.target(), copy.box(), piece.type().sizeBytes());
      piece.snapshot.renew();
      MovedBytes.add(bytes.byteSize());
    }
  }

  @Override
  public Map<Piece, String> copy(List<Copy> copies, Runnable meanwhile) throws IOException {
    Map<Piece, String> problems = Collections.synchronizedMap(new IdentityHashMap<>());
    var transfers =
        copies.stream()
            .flatMap(SnapshotSource::blocks)
            .gather(Gatherers.windowFixed(BLOCKS_PER_TRANSFER))
            .<Transfer>map(blocks -> () -> blocks.forEach(block -> take(block, problems)));
    long bytes = copies.stream().mapToLong(SnapshotSource::bytes).sum();
    TransferPools.unlessConfined(TransferPools.MEMORY, copies.stream().map(Copy::target))
        .run(
            transfers.toList(),
            bytes,
            () -> {
              renew();
              meanwhile.run();
            });
    return problems;
  }

  private static long bytes(Copy copy) {
    var piece = copy.piece();
    return piece.box().intersect(copy.box()).map(Box::elements).orElse(0L)
        * piece.type().sizeBytes();
  }

  private static Stream<Block> blocks(Copy copy) {
    var piece = copy.piece();
    return BoxCopy.blocks(
            piece.box(), copy.box(), piece.type().sizeBytes(), SnapshotLayout.BLOCK_BYTES)
        .stream()
        .mapToObj(number -> new Block(copy, number));
  }

  private static void take(Block block, Map<Piece, String> problems) {
    try {
      block.verifyAndCopy();
    } catch (SnapshotDamagedException | IllegalStateException e) {
      problems.putIfAbsent(block.copy.piece(), e.getMessage());
    }
  }

  /** One that is lost says so when it is read itself. */
  private void renew() {
    snapshots.forEach(PinnedSnapshot::holds);
  }

  @Override
  public long step() {
    return step;
  }

  @Override
  public long generation() {
    return generation;
  }

  @Override
  public List<Piece> pieces() {
    return Collections.unmodifiableList(pieces);
  }

  @Override
  public List<String> absent() {
    return List.copyOf(absent);
  }

  @Override
  public void close() {
    snapshots.forEach(PinnedSnapshot::close);
    readers.forEach(SnapshotReader::close);
  }
}
