package dev.muster.cli.rendezvous;

import dev.muster.cli.rendezvous.Announcement.Phase;
import dev.muster.master.wiring.SignedRevision;
import dev.muster.state.storage.SmallFiles;
import dev.muster.state.storage.Storages;
import dev.muster.worker.host.Rewind;
import java.io.IOException;
import java.nio.file.DirectoryNotEmptyException;
import java.nio.file.NotDirectoryException;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/**
 * Applies a rewind to the rendezvous of a named run. The run gets another id, so every node treats
 * its run folder and its snapshots as those of an earlier run, whenever it comes back.
 */
public final class NamedRewind {
  /** Six heartbeats in an object store, after which a newcomer declares a seat's holder dead. */
  private static final Duration SILENCE = Duration.ofSeconds(6);

  /** These files survive a rewind, since the token has signed the checkpoints set aside. */
  private static final Set<String> KEYS = Set.of("token", "keys");

  private NamedRewind() {}

  /**
   * Returns whether a node of the run lives, also if it is suspended.
   *
   * @param isAuthentic if false, only heartbeats count, since the addresses may be forged
   */
  public static boolean isRunning(RendezvousStore store, RunRecord record, boolean isAuthentic)
      throws IOException, InterruptedException {
    var before = store.nodes(record.round());
    var nodes = new LinkedHashSet<>(record.round().holders().values());
    before.forEach(announced -> nodes.add(announced.node()));
    before.stream()
        .filter(announced -> announced.phase() == Phase.LEFT)
        .forEach(announced -> nodes.remove(announced.node()));
    var probes = isAuthentic ? ProbeBatch.ask(List.copyOf(nodes)) : List.<Probe>of();
    if (probes.stream().anyMatch(probe -> probe.reached() && probe.phase() != Phase.LEFT)) {
      return true;
    }
    if (nodes.isEmpty() || record.outcome() != null) {
      return false;
    }
    Thread.sleep(SILENCE); // a probe fails too if this host cannot reach the nodes
    return !before.containsAll(store.nodes(record.round()));
  }

  /**
   * Replaces the record by that of a run that has not ended and has no masters.
   *
   * @return false if a node has resumed the run meanwhile
   */
  public static boolean renew(RendezvousStore signed, RunRecord record, Rewind rewind)
      throws IOException {
    var id = UUID.randomUUID().toString();
    rewind.carryNotes(record.id(), id);
    var revision = signed.newestRevision(record);
    long number = record.round().number() + 1;
    var vacant = new Round(number, 1, Map.of(), "the run is rewound", number);
    var next = record.next(record.attempt(), vacant, null).renewed(id, revision);
    if (!signed.propose(next)) {
      return false;
    }
    var files = Storages.smallFiles(signed.place());
    files.delete(SignedRevision.FILE); // signed for the former id
    files.delete("result.json");
    return true;
  }

  /** Deletes a location's files about its run, except for the keys and the given files. */
  public static void forget(String place, Set<String> kept) throws IOException {
    var files = Storages.smallFiles(place);
    for (var name : files.list("")) {
      if (!KEYS.contains(name) && !kept.contains(name)) {
        delete(files, name);
      }
    }
  }

  /** Deletes all of a location's files about its run, the record before the keys that open it. */
  public static void erase(String place) throws IOException {
    forget(place, Set.of());
    for (var name : KEYS) {
      delete(Storages.smallFiles(place), name);
    }
  }

  private static void delete(SmallFiles files, String path) throws IOException {
    try {
      for (var name : files.list(path)) {
        delete(files, path + "/" + name);
      }
    } catch (NotDirectoryException file) {
      // An object store lists nothing below a file, and a file system refuses to.
    }
    try {
      files.delete(path);
    } catch (DirectoryNotEmptyException hidden) {
      // A killed node has left a temporary file, which no listing shows.
    }
  }
}
