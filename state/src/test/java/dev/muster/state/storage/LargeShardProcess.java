package dev.muster.state.storage;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.collectives.DType;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;

/** Writes and reads a shard that is large enough for direct I/O, and has tensors of odd sizes. */
final class LargeShardProcess {
  private static final long STEP = 7;

  private final CheckpointStorage storage;
  private final List<NamedTensor> tensors = new ArrayList<>();

  LargeShardProcess(Path folder, long seed, Arena arena) {
    storage = new PosixStorage(folder);
    var random = new SplittableRandom(seed);
    for (long bytes = 0; bytes < 2.2 * AtomicFile.RANGE_BYTES; ) {
      long length = 1 + random.nextLong(1L << random.nextInt(1, 24));
      var memory = arena.allocate(ValueLayout.JAVA_SHORT, length);
      for (long i = 0; i < length; i++) {
        memory.setAtIndex(ValueLayout.JAVA_SHORT, i, (short) random.nextInt());
      }
      var box = new long[][] {{0, length}};
      tensors.add(
          new NamedTensor("t" + tensors.size(), DType.BFLOAT16, new long[] {length}, box, memory));
      bytes += memory.byteSize();
    }
  }

  /** The argument is the folder. */
  public static void main(String[] arguments) throws IOException {
    var shard = new LargeShardProcess(Path.of(arguments[0]), 1, Arena.global());
    shard.write();
    assertThat(shard.read()).isEmpty();
    System.out.println("the shard is whole");
  }

  void write() throws IOException {
    var writer = new CheckpointWriter(storage, "run-1");
    writer.writePart(STEP, 1, 1, writer.writeShard(STEP, 1, 0, tensors));
    writer.commitParts("job", STEP, 1, 1);
  }

  /** Returns the reader's findings; without any, it has compared all bytes. */
  List<Verification.Finding> read() throws IOException {
    var reader = VerifiedReader.open(storage, STEP);
    var shard = reader.manifest().shards().getFirst();
    try (var arena = Arena.ofShared()) {
      var targets =
          shard.tensors().stream()
              .map(t ->
                  new VerifiedReader.Target(
                      shard.file(), t, t.box(), Sink.of(arena.allocate(t.sizeBytes()))))
              .toList();
      var findings = reader.read(targets, () -> {});
      if (findings.isEmpty()) {
        assertThat(targets).hasSameSizeAs(tensors);
        for (var target : targets) {
          var saved = tensors.get(Integer.parseInt(target.tensor().name().substring(1)));
          assertThat(((Sink.InMemory) target.sink()).memory().mismatch(saved.memory()))
              .as(saved.name())
              .isEqualTo(-1);
        }
      }
      return findings;
    }
  }
}
