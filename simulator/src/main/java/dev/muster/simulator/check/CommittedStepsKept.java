package dev.muster.simulator.check;

import dev.muster.protocol.Group;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.run.Anomaly;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;

/**
 * No group is ordered to begin below a step that a living worker holds, except to undo an anomaly,
 * or because the master has waited for a dead node about as long as its steps take to redo. Counts,
 * for each generation that is still in some memory, how many workers hold its newest step.
 */
final class CommittedStepsKept extends Invariant {
  private static final long NONE = -1;
  private static final int ESTIMATE_ERROR = 2; // the factor by which the master may misjudge a step
  private static final Set<String> ROLLED_BACK =
      Set.of(Anomaly.TOPIC + Anomaly.REPLICAS_DIFFER, Anomaly.TOPIC + Anomaly.LOSS_SPIKE);

  private final boolean sharded;
  private final TreeMap<Long, Held> generations = new TreeMap<>();
  private final Set<Integer> draining = new HashSet<>();
  private long soundStep = NONE; // later steps are about to be rolled back on purpose

  private static final class Held {
    final Group group;
    final Set<Integer> writtenOff = new HashSet<>(); // nodes whose workers no longer count
    final Map<Integer, Integer> changes = new HashMap<>(); // of the holders, by node
    boolean trains;
    long step;
    long holders;
    long stepNs;
    long stoppedNs;

    Held(Group group, long step) {
      this.group = group;
      this.step = step;
    }

    void writeOff(int node) {
      holders -= holdersOn(node);
      writtenOff.add(node);
    }

    int holdersOn(int node) {
      int members = trains ? group.on(new NodeId("n" + node)).size() : 0;
      return writtenOff.contains(node) ? 0 : members + changes.getOrDefault(node, 0);
    }
  }

  /**
   * @param sharded no worker holds all of a state, so nothing is promised for single ones
   */
  CommittedStepsKept(boolean sharded) {
    this.sharded = sharded;
  }

  @Override
  public void noted(long nowNs, Observation note) {
    if (ROLLED_BACK.contains(note.topic())) {
      soundStep = number(note, "soundStep");
    } else if (note.topic().equals("node.skipped")) {
      generations.values().forEach(held -> skip(nowNs, nodeOf(note), number(note, "step"), held));
    } else if (note.topic().equals("node.draining")) {
      draining.add(nodeOf(note));
    } else if (note.topic().equals("node.left") || note.topic().equals("node.lost")) {
      draining.remove(nodeOf(note));
    }
  }

  private static int nodeOf(Observation note) {
    return Integer.parseInt(note.fields().get("node").toString().substring(1));
  }

  /** One step is free, since the master cannot know of a step in doubt. */
  private void skip(long nowNs, int node, long presentStep, Held held) {
    int holders = held.holdersOn(node);
    long redoNs = (held.step - presentStep - 1) * held.stepNs;
    long waitedNs = nowNs - held.stoppedNs;
    if (holders > 0 && redoNs > ESTIMATE_ERROR * waitedNs) {
      violated(
          nowNs,
          "a node was given up too early: node=n%d held=%d presentStep=%d redoNs=%d waitedNs=%d"
              .formatted(node, held.step, presentStep, redoNs, waitedNs));
    }
    held.writeOff(node);
  }

  @Override
  public void opened(long nowNs, ToAgent.Form form) {
    if (form.startStep() <= soundStep) {
      generations.clear();
      soundStep = NONE;
    }
    // Once a sharded group has gone back, a later shard is of no use to any group.
    generations
        .values()
        .removeIf(held -> held.holders <= 0 || sharded && form.startStep() < held.step);
    for (var held : generations.entrySet()) {
      if (!sharded && form.startStep() < held.getValue().step) {
        violated(nowNs, givenUp(form, held));
      }
    }
    // A draining node's workers are told to end once a group continues from their step without
    // them.
    draining.stream()
        .filter(node -> !form.group().spans(new NodeId("n" + node)))
        .forEach(node -> generations.values().forEach(held -> held.writeOff(node)));
    generations.put(form.group().generation().number(), new Held(form.group(), form.startStep()));
  }

  private static String givenUp(ToAgent.Form form, Map.Entry<Long, Held> held) {
    return ("committed steps were rolled back: generation=%s startStep=%d held=%d by=%d"
            + " workers of generation %d")
        .formatted(
            form.group().generation(),
            form.startStep(),
            held.getValue().step,
            held.getValue().holders,
            held.getKey());
  }

  @Override
  public void trains(long nowNs, long generation, long startStep) {
    var held = generations.get(generation);
    if (held != null) {
      held.step = startStep;
      held.holders = held.group.worldSize();
      held.trains = true;
      held.changes.clear();
    }
  }

  @Override
  public void stopped(long nowNs, long generation, Trained trained) {
    var held = generations.get(generation);
    if (held != null && trained.trainedNs() > 0) {
      held.step = trained.committed();
      held.stepNs = trained.stepNs();
      held.stoppedNs = nowNs;
    }
  }

  @Override
  public void inDoubt(long nowNs, int node, long generation, int workers) {
    add(generation, node, -workers);
    var held = generations.get(generation);
    if (held != null) {
      held.writtenOff.add(node);
    }
  }

  @Override
  public void entered(
      long nowNs, int node, int workers, long from, long to, boolean held, boolean holdState) {
    add(from, node, held ? -workers : 0);
    add(to, node, holdState ? workers : 0);
  }

  @Override
  public void hung(long nowNs, int node, long generation, boolean held) {
    add(generation, node, held ? -1 : 0);
  }

  @Override
  public void ended(long nowNs, int node, long condition, boolean held) {
    add(condition, node, held ? -1 : 0);
  }

  private void add(long generation, int node, int holders) {
    var held = generations.get(generation);
    if (held != null && !held.writtenOff.contains(node)) {
      held.holders += holders;
      held.changes.merge(node, holders, Integer::sum);
    }
  }
}
