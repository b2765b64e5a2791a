package dev.muster.benchmarks.fleet;

import dev.muster.state.storage.SmallFiles;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.concurrent.atomic.AtomicLong;

/** Small files in memory that count the requests for them. Thread-safe. */
final class CountedFiles implements SmallFiles {
  private final ConcurrentSkipListMap<String, byte[]> files = new ConcurrentSkipListMap<>();
  private final AtomicLong requests = new AtomicLong();

  long requests() {
    return requests.get();
  }

  @Override
  public boolean create(String path, byte[] content) {
    requests.incrementAndGet();
    return files.putIfAbsent(path, content) == null;
  }

  @Override
  public void write(String path, byte[] content) {
    requests.incrementAndGet();
    files.put(path, content);
  }

  @Override
  public Optional<byte[]> read(String path) {
    requests.incrementAndGet();
    return Optional.ofNullable(files.get(path));
  }

  @Override
  public List<String> list(String folder) {
    requests.incrementAndGet();
    return files.subMap(folder + "/", folder + "0").keySet().stream()
        .map(path -> path.substring(folder.length() + 1).split("/")[0])
        .distinct()
        .toList();
  }

  @Override
  public void delete(String path) {
    requests.incrementAndGet();
    files.remove(path);
  }
}
