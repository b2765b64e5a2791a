package dev.muster.benchmarks.mishaps;

import dev.muster.benchmarks.harness.Logs;
import dev.muster.benchmarks.mishaps.Fact.Place;
import dev.muster.state.snapshot.SnapshotPoint;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/** Collects the facts of one run, from its files and from what Muster prints. Not thread-safe. */
final class Witness {
  private static final Pattern STORED = Pattern.compile("checkpoint of step (\\d+) saved");
  private static final Pattern STOPPED =
      Pattern.compile("stopped after step (\\d+), which is saved");

  private final JobFiles files;
  private final List<Fact> facts = new ArrayList<>();
  private final Map<Place, Fact> lastSeen = new HashMap<>();
  private final Set<SnapshotPoint> lostSnapshots = new HashSet<>();
  private int linesRead;

  Witness(JobFiles files) {
    this.files = files;
  }

  /** The output of all starts. */
  Path log() {
    return files.folder().resolve("muster.log");
  }

  List<Fact> facts() {
    return Collections.unmodifiableList(facts);
  }

  void add(Fact fact) {
    facts.add(fact);
  }

  /** Notes the states that have been saved or deleted since the last call. */
  void look(Host host) throws IOException {
    readReports();
    addIfNew(Place.STORAGE, SavedStates.checkpoints(host.volume().resolve("saved")));
    addIfNew(Place.SCRIPT, SavedStates.own(files.job().resolve("out")));
    var snapshots = snapshots(host);
    snapshots.removeAll(lostSnapshots);
    int ranksNeeded = files.setup().level == Setup.Level.IN_PLACE ? 1 : Plan.RANKS;
    addIfNew(
        Place.HOST, new Fact.Saved(Place.HOST, SavedStates.newestWhole(snapshots, ranksNeeded)));
  }

  /** The snapshots so far do not count any more, even if they should be seen again. */
  void loseSnapshots(Host host) {
    lostSnapshots.addAll(snapshots(host));
    lastSeen.remove(Place.HOST);
    add(new Fact.Lost(Place.HOST));
  }

  /**
   * Notes the end of a start, after the states and the logged deletions that the start has left.
   */
  void exited(Host host, int code) throws IOException {
    look(host);
    SavedStates.loggedDeletions(log(), files.job().resolve("runs")).stream()
        .map(Fact.DeletionLogged::new)
        .filter(fact -> !facts.contains(fact))
        .forEach(this::add);
    add(new Fact.Exited(code));
  }

  private Set<SnapshotPoint> snapshots(Host host) {
    return SavedStates.snapshots(host.view(Path.of(Host.SHM)), files.job().resolve("runs"));
  }

  private void readReports() throws IOException {
    var lines = Logs.wholeLines(log());
    for (var line : lines.subList(linesRead, lines.size())) {
      STORED.matcher(line).results().forEach(found -> report(Place.STORAGE, found.group(1)));
      STOPPED.matcher(line).results().forEach(found -> report(placeOfStop(), found.group(1)));
    }
    linesRead = lines.size();
  }

  private void report(Place place, String step) {
    add(new Fact.Saved(place, Long.parseLong(step)));
  }

  /** The state of a stop must survive its host, unless the storage has failed in this start. */
  private Place placeOfStop() {
    for (var fact : facts.reversed()) {
      if (fact instanceof Fact.Exited) {
        break;
      }
      if (fact instanceof Fact.Struck(var mishap) && Mishap.Kind.OF_DISK.contains(mishap.kind())) {
        return Place.HOST;
      }
    }
    return Place.STORAGE;
  }

  private void addIfNew(Place place, Fact fact) {
    if (!fact.equals(lastSeen.put(place, fact))) {
      add(fact);
    }
  }
}
