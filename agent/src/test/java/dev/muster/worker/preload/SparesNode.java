package dev.muster.worker.preload;

import dev.muster.worker.process.LaunchSpec;
import dev.muster.worker.process.WorkerLauncher;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;

/** Records a pool's requests to its node. This node starts processes only if it has a launcher. */
final class SparesNode implements Spares.Node {
  final Set<Long> low = ConcurrentHashMap.newKeySet();
  final List<Boolean> training = new CopyOnWriteArrayList<>();
  final BlockingQueue<String> notes = new LinkedBlockingQueue<>();
  volatile long freeBytes = Long.MAX_VALUE;
  Runnable onLowered = () -> {};
  PreloadingLauncher launcher;

  @Override
  public void start(LaunchSpec spec, WorkerLauncher.Listener listener) {
    if (launcher != null) {
      launcher.start(spec, listener);
    }
  }

  @Override
  public void fork(RankSpare spare) {
    launcher.fork(spare);
  }

  @Override
  public Runnable lower(long pid) {
    low.add(pid);
    onLowered.run();
    return () -> low.remove(pid);
  }

  @Override
  public void training(boolean steps) {
    training.add(steps);
  }

  @Override
  public long freeBytes() {
    return freeBytes;
  }

  @Override
  public void note(String line) {
    notes.add(line);
  }
}
