package dev.muster.master.checkpoint;

import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.ToAgent.Medium;
import dev.muster.protocol.message.ToMaster.Snapshot;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Stream;

/**
 * Which states could be gone on from though no worker holds them: snapshots in the memory of nodes,
 * as the nodes told, and checkpoints on storage. Changes in place, reads no clock.
 *
 * <p>A state that lies after the start of a later generation is of a history that was given up, and
 * is never offered again: what follows from the start may differ from it.
 */
public final class CheckpointLedger {
  /** The last step in a state, and the generation that saved it. Newest last. */
  public record Point(long step, Generation generation) implements Comparable<Point> {
    @Override
    public int compareTo(Point other) {
      return step != other.step
          ? Long.compare(step, other.step)
          : generation.compareTo(other.generation);
    }
  }

  /**
   * @param nodes who holds it in memory; of storage empty
   */
  public record Choice(Medium from, Point point, List<NodeId> nodes) {}

  private final SortedMap<NodeId, List<Snapshot>> memory = new TreeMap<>();
  private final TreeSet<Point> stored = new TreeSet<>();
  private final TreeSet<String> unreadable = new TreeSet<>();

  /** Start steps that no later generation went back behind; they only grow. */
  private final NavigableMap<Generation, Long> starts = new TreeMap<>();

  private Generation begun = Generation.NONE; // the newest that this ledger has seen begin
  private long limit = Long.MAX_VALUE; // newer states are given up, until a group begins
  private Point committing; // the newest whose commit was ordered; null: none is in doubt
  private Point salvaged; // the newest whose commit was ordered at the job's end; null: none
  private boolean discards; // since the newest group began

  /** All that is in the memory of {@code node}; a node that tells of nothing keeps what it told. */
  public void holds(NodeId node, List<Snapshot> snapshots) {
    if (!snapshots.isEmpty()) {
      memory.put(node, snapshots.stream().filter(s -> !isAbandoned(s.generation())).toList());
    }
  }

  /** Whether it belongs to an earlier attempt that nobody knew of when this one began. */
  private boolean isAbandoned(Generation generation) {
    return !begun.equals(Generation.NONE) && begun.isBefore(generation);
  }

  /** All that is in the memory of a node that has just registered; nothing means nothing. */
  public void registered(NodeId node, List<Snapshot> snapshots) {
    lost(node);
    holds(node, snapshots);
  }

  public void lost(NodeId node) {
    memory.remove(node);
  }

  /**
   * It is on storage.
   *
   * @return whether that is new, and of a history that was not given up
   */
  public boolean stored(Point point) {
    beganBy(point.generation(), point.step());
    return valid(point) && stored.add(point);
  }

  /** A node is told to commit this checkpoint. Its answer may be lost. */
  public void commits(Point point) {
    committing = point;
  }

  /** A node is told to commit this checkpoint, of which the job's end has written all shards. */
  public void salvages(Point point) {
    salvaged = point;
  }

  /** Returns whether a report of this checkpoint answers that order. */
  public boolean isSalvaged(Point point) {
    return point.equals(salvaged);
  }

  /**
   * Returns whether the storage may have a checkpoint after this step that no node has reported. It
   * does so once, since the caller then has the storage listed.
   */
  public boolean takeUnreportedAfter(long step) {
    boolean may =
        committing != null
            && valid(committing)
            && committing.step() > Math.max(step, newestStored().map(Point::step).orElse(0L));
    committing = may ? null : committing;
    return may;
  }

  /** None of the checkpoints is on storage any more. */
  public void storageEmptied() {
    stored.clear();
  }

  /** This checkpoint is no longer on storage. */
  public void gone(Point point) {
    stored.remove(point);
  }

  /** On storage, oldest first. */
  public List<Point> stored() {
    return List.copyOf(stored);
  }

  /**
   * What is removed from storage with every commit: all but the newest {@code keepLast} and the
   * multiples of {@code keepEvery}, if that is not 0.
   */
  public void retain(int keepLast, long keepEvery) {
    var old = stored.stream().limit(Math.max(0, stored.size() - keepLast)).toList();
    old.stream()
        .filter(point -> keepEvery == 0 || point.step() % keepEvery != 0)
        .forEach(stored::remove);
  }

  /** A generation goes on from this step: what others saved after it does not count any more. */
  public void begins(Generation generation, long startStep) {
    while (!starts.isEmpty() && starts.lastEntry().getValue() >= startStep) {
      starts.pollLastEntry();
    }
    starts.put(generation, startStep);
    begun = generation;
    limit = Long.MAX_VALUE;
    discards = false;
    stored.removeIf(point -> !valid(point));
  }

  /**
   * A generation has begun at this step or an earlier one, as its checkpoints also prove. That is
   * news only to a master whose journal lacks the generation.
   */
  public void beganBy(Generation generation, long step) {
    var known = starts.ceilingEntry(generation);
    if (known == null || known.getValue() > step) {
      starts.headMap(generation, false).values().removeIf(start -> start >= step);
      starts.put(generation, step);
      stored.removeIf(point -> !valid(point));
    }
  }

  /** Each snapshot proves that its generation has begun at its step or an earlier one. */
  public void inferStarts() {
    var saved = new TreeSet<Point>();
    memory.values().forEach(all -> all.forEach(snapshot -> saved.add(point(snapshot))));
    saved.forEach(point -> beganBy(point.generation(), point.step()));
  }

  private boolean valid(Point point) {
    var next = starts.higherEntry(point.generation());
    return next == null || point.step() <= next.getValue();
  }

  /** It could not be read, and is not offered again. Returns whether that is news. */
  public boolean unreadable(Choice choice) {
    int known = unreadable.size();
    if (choice.from() == Medium.STORAGE) {
      unreadable.add(key(Medium.STORAGE, choice.point(), ""));
    }
    choice.nodes().forEach(n -> unreadable.add(key(Medium.MEMORY, choice.point(), n.name())));
    return unreadable.size() > known;
  }

  /** What could not be read is offered again: a user may repair it before the job is resumed. */
  public void forgetUnreadable() {
    unreadable.clear();
  }

  private static String key(Medium from, Point point, String node) {
    return from + "/" + point + "/" + node;
  }

  /** What was saved after this step is worth nothing; the next group begins before. */
  public void giveUpAfter(long step) {
    limit = step;
  }

  /** What this generation and earlier ones have saved after the step is never offered again. */
  public void discardAfter(Generation newest, long soundStep) {
    beganBy(newest.next(), soundStep);
    discards = true;
  }

  /** Returns whether states were discarded since the newest group began. */
  public boolean discards() {
    return discards;
  }

  /** Returns whether what this generation has made of the steps after this one was rolled back. */
  public boolean rolledBack(Generation generation, long step) {
    return !valid(new Point(step + 1, generation));
  }

  /** Whether the next group is to go back behind what its members hold. */
  public boolean goesBack() {
    return limit != Long.MAX_VALUE;
  }

  /** The newest step up to this one of which there is a state somewhere. */
  public OptionalLong savedUpTo(long step) {
    return Stream.concat(points().stream(), newestReadable(step).stream())
        .mapToLong(Point::step)
        .filter(saved -> saved <= step)
        .max();
  }

  /** Newest checkpoint on storage. */
  public Optional<Point> newestStored() {
    return stored.descendingSet().stream().filter(point -> point.step() <= limit).findFirst();
  }

  /**
   * The newest state that a group could go on from, memory before storage.
   *
   * @param enough whether snapshots of a step, all of one generation, are enough for the group
   */
  public Optional<Choice> newest(Predicate<SortedMap<NodeId, List<Snapshot>>> enough) {
    var fromMemory = points().stream().flatMap(p -> inMemory(p, enough).stream()).findFirst();
    var fromStorage = newestReadable().map(p -> new Choice(Medium.STORAGE, p, List.of()));
    boolean storageIsNewer =
        fromStorage.isPresent()
            && fromMemory.map(m -> m.point().step()).orElse(-1L) < fromStorage.get().point().step();
    return storageIsNewer ? fromStorage : fromMemory;
  }

  /** States in memory that are newer than all that can be read on storage, newest first. */
  public List<Point> unstored() {
    long storedStep = newestReadable().map(Point::step).orElse(0L);
    return points().stream().filter(point -> point.step() > storedStep).toList();
  }

  private Optional<Point> newestReadable() {
    return newestReadable(limit);
  }

  private Optional<Point> newestReadable(long upTo) {
    return stored.descendingSet().stream()
        .filter(point -> point.step() <= upTo)
        .filter(point -> !unreadable.contains(key(Medium.STORAGE, point, "")))
        .findFirst();
  }

  /** Newest first. */
  private List<Point> points() {
    var points = new TreeSet<Point>(Comparator.reverseOrder());
    memory.values().forEach(all -> all.forEach(s -> points.add(point(s))));
    points.removeIf(point -> !valid(point) || point.step() > limit);
    return List.copyOf(points);
  }

  private Optional<Choice> inMemory(
      Point point, Predicate<SortedMap<NodeId, List<Snapshot>>> enough) {
    var holders = holders(point);
    return !holders.isEmpty() && enough.test(holders)
        ? Optional.of(new Choice(Medium.MEMORY, point, List.copyOf(holders.keySet())))
        : Optional.empty();
  }

  /** The snapshots of a point, by node; without those that could not be read. */
  public SortedMap<NodeId, List<Snapshot>> holders(Point point) {
    var holders = new TreeMap<NodeId, List<Snapshot>>();
    memory.forEach((node, all) -> {
      var ofPoint = new ArrayList<>(all);
      ofPoint.removeIf(s -> !point(s).equals(point));
      if (!ofPoint.isEmpty() && !unreadable.contains(key(Medium.MEMORY, point, node.name()))) {
        holders.put(node, List.copyOf(ofPoint));
      }
    });
    return holders;
  }

  private static Point point(Snapshot snapshot) {
    return new Point(snapshot.step(), snapshot.generation());
  }
}
