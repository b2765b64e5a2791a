package dev.muster.worker.host;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.LongFunction;

/**
 * Gives a low priority to a script's spares that start while this node's ranks train. It lasts
 * until the group ends, because a spare that is ready still warms up and preallocates memory. Any
 * thread.
 */
final class SparePriority {
  private final LongFunction<Runnable> lower;
  private final Consumer<Boolean> onTraining;
  private final Map<WorkerId, Runnable> lowered = new HashMap<>();
  private final Set<WorkerId> members = new HashSet<>();
  private boolean ofScript;
  private long generation; // 0: it has ended
  private boolean training;

  /**
   * Does nothing before {@link #runsScript}.
   *
   * @param lower lowers the priority of a process, and returns what restores it
   * @param onTraining hears whether the ranks are past their group's first step
   */
  SparePriority(LongFunction<Runnable> lower, Consumer<Boolean> onTraining) {
    this.lower = lower;
    this.onTraining = onTraining;
  }

  /** The job's workers are managed scripts. */
  synchronized void runsScript() {
    if (!ofScript) {
      ofScript = true;
      onTraining.accept(false);
    }
  }

  synchronized void started(WorkerId worker, long pid) {
    if (training) {
      lowered.put(worker, lower.apply(pid));
    }
  }

  synchronized void ended(WorkerId worker) {
    lowered.remove(worker);
    if (members.remove(worker)) { // there may be no other member to get the revocation
      await(0);
    }
  }

  synchronized void sent(WorkerId worker, ToWorker message) {
    switch (message) {
      case ToWorker.Form form -> {
        if (form.generation() != generation) {
          await(form.generation());
        }
        members.add(worker);
      }
      case ToWorker.Revoke revoke when revoke.generation() >= generation -> await(0);
      default -> {}
    }
  }

  synchronized void received(FromWorker message) {
    if (message instanceof FromWorker.Stepped step && step.generation() == generation) {
      trains(ofScript);
    }
  }

  private void await(long next) {
    generation = next;
    members.clear();
    lowered.values().forEach(Runnable::run);
    lowered.clear();
    trains(false);
  }

  private void trains(boolean now) {
    if (training != now) {
      training = now;
      onTraining.accept(now);
    }
  }
}
