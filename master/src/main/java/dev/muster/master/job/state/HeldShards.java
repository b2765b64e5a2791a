package dev.muster.master.job.state;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.WorkerId;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.TreeMap;
import java.util.function.IntToLongFunction;

/**
 * Which part of a sharded state each worker holds, as its group has told: some layouts have each
 * part several times. As long as each part of one step is held by a live worker, nothing is lost,
 * and workers that reported this get what they lack from each other.
 */
public final class HeldShards {
  private Map<WorkerId, Integer> partOf = Map.of(); // looked up, never walked
  private int parts;
  private Generation generation = Generation.NONE; // that has told last
  private List<Integer> byShard = List.of(); // of what it saves

  /**
   * What the members of a group hold from now on.
   *
   * @param byRank number of the part, from 0
   */
  public void told(Group group, List<Integer> byRank) {
    if (byRank.size() != group.worldSize()) {
      return;
    }
    var told = new HashMap<WorkerId, Integer>();
    for (int rank = 0; rank < byRank.size(); rank++) {
      told.put(group.worker(rank), byRank.get(rank));
    }
    partOf = told;
    generation = group.generation();
    byShard = List.copyOf(byRank);
    parts = (int) byRank.stream().distinct().count();
  }

  /** Whether each part is known to have a second holder. */
  public boolean replicated() {
    var holders = new HashMap<Integer, Integer>();
    byShard.forEach(part -> holders.merge(part, 1, Integer::sum));
    return !holders.isEmpty() && !holders.containsValue(1);
  }

  /** Returns whether two workers are known to hold the same part. */
  public boolean alike(WorkerId one, WorkerId other) {
    return partOf.containsKey(one) && partOf.get(one).equals(partOf.get(other));
  }

  /** What was told has proved wrong. */
  public void forget() {
    partOf = Map.of();
    byShard = List.of();
  }

  /** Workers take other parts, in another layout; what they have saved is as it was. */
  public void exchanged() {
    partOf = Map.of();
  }

  /** By shard, the part that a snapshot of this generation holds; empty: each another one. */
  public List<Integer> savedBy(Generation saver) {
    return saver.equals(generation) ? byShard : List.of();
  }

  /**
   * The same workers; where not all find room, those first that hold all parts together.
   *
   * @param room how many do
   */
  public List<WorkerId> allFirst(List<WorkerId> workers, int room) {
    if (workers.size() <= room || partOf.isEmpty()) {
      return workers;
    }
    var seen = new BitSet();
    var others = new ArrayList<WorkerId>();
    var first = new ArrayList<WorkerId>();
    for (var worker : workers) {
      Integer part = partOf.get(worker);
      boolean another = part != null && !seen.get(part);
      (another ? first : others).add(worker);
      if (another) {
        seen.set(part);
      }
    }
    first.addAll(others);
    return first;
  }

  /**
   * The newest step of which members of {@code next} hold all parts together.
   *
   * @param stepOf what each rank holds, 0 or less: nothing
   */
  public OptionalLong newest(Group next, IntToLongFunction stepOf) {
    var held = new TreeMap<Long, BitSet>();
    for (int rank = 0; rank < next.worldSize() && !partOf.isEmpty(); rank++) {
      Integer part = partOf.get(next.worker(rank));
      long step = stepOf.applyAsLong(rank);
      if (part != null && step > 0) {
        held.computeIfAbsent(step, s -> new BitSet()).set(part);
      }
    }
    return held.descendingMap().entrySet().stream()
        .filter(e -> e.getValue().cardinality() == parts)
        .mapToLong(Map.Entry::getKey)
        .findFirst();
  }
}
