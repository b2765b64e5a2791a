package dev.muster.state.restore;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.collectives.DType;
import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.CheckpointWriter;
import dev.muster.state.storage.PosixStorage;
import dev.muster.state.storage.StoredFile;
import dev.muster.worker.NamedTensor;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Proxy;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A state of thousands of small tensors costs no more than its bytes, also on a remote storage. */
class ManyTensorsTest {
  private static final int TENSORS = 5000;

  @TempDir private Path folder;
  private final AtomicInteger reads = new AtomicInteger();

  private static List<NamedTensor> state(Random content) {
    var tensors = new ArrayList<NamedTensor>();
    for (int n = 0; n < TENSORS; n++) {
      var bytes = new byte[4 * (n % 7 + 1)];
      content.nextBytes(bytes);
      var memory = Arena.ofAuto().allocate(bytes.length, 8);
      MemorySegment.copy(MemorySegment.ofArray(bytes), 0, memory, 0, bytes.length);
      var shape = new long[] {bytes.length / 4};
      tensors.add(NamedTensor.replicated("layer." + n, DType.FLOAT32, shape, memory));
    }
    return tensors;
  }

  /** Returns the same storage, with a request for each read. */
  private CheckpointStorage farAway(CheckpointStorage storage) {
    return (CheckpointStorage)
        Proxy.newProxyInstance(
            getClass().getClassLoader(),
            new Class<?>[] {CheckpointStorage.class},
            (proxy, method, arguments) -> {
              try {
                var answer = method.invoke(storage, arguments);
                return answer instanceof StoredFile file ? new FarFile(file) : answer;
              } catch (InvocationTargetException failed) {
                throw failed.getCause();
              }
            });
  }

  private final class FarFile implements StoredFile {
    private final StoredFile file;

    private FarFile(StoredFile file) {
      this.file = file;
    }

    @Override
    public String name() {
      return file.name();
    }

    @Override
    public long sizeBytes() throws IOException {
      return file.sizeBytes();
    }

    @Override
    public long seekBytes() {
      return 4 << 20;
    }

    @Override
    public void read(long offset, MemorySegment target) throws IOException {
      reads.incrementAndGet();
      file.read(offset, target);
    }

    @Override
    public void close() throws IOException {
      file.close();
    }
  }

  @Test
  void givenSmallTensorsInAnyOrder_whenRestoredFromAfar_thenNeighboursAreReadTogether()
      throws IOException {
    var storage = new PosixStorage(folder);
    var saved = state(new Random(1));
    var writer = new CheckpointWriter(storage, "run-1");
    writer.writePart(8, 1, 1, writer.writeShard(8, 1, 0, saved));
    writer.commitParts("job", 8, 1, 1);
    var wanted = new ArrayList<>(state(new Random(2)));
    Collections.shuffle(wanted, new Random(3));
    try (var source = CheckpointSource.open(farAway(storage), 8)) {
      Restore.load(source, wanted);
    }
    assertThat(reads.get()).as("manifest, header, checksum, tensors").isLessThan(10);
    var byName = new HashMap<String, MemorySegment>();
    wanted.forEach(tensor -> byName.put(tensor.name(), tensor.memory()));
    assertThat(saved)
        .allSatisfy(tensor ->
            assertThat(byName.get(tensor.name()).mismatch(tensor.memory())).isEqualTo(-1));
  }
}
