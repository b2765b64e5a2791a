package dev.muster.worker.preload;

import dev.muster.protocol.Exit;
import dev.muster.worker.process.LaunchSpec;
import dev.muster.worker.process.ProcessLauncher;
import dev.muster.worker.process.ProcessMemory;
import dev.muster.worker.process.WorkerLauncher.Listener;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a standby for each rank of a script that is restarted as a whole, if the imports that a
 * parent cannot share are slow and the memory allows it. Standbys import one after the other, and
 * the first one measures the time and the memory. Belongs to the desk's thread, but for {@link
 * #giveUp}.
 */
final class Standbys {
  /** A short script is over by then, and a restart has had the cores for itself. */
  static final long DELAY_MS = 10_000;

  private static final Logger LOG = LoggerFactory.getLogger(Standbys.class);
  private static final long ANSWER_MS = 10_000;
  private static final long RETRY_MS_MAX = 60_000;
  private static final long FIRST_BYTES = 1_000_000_000; // until a standby has been measured

  /** What standbys need of their launcher. */
  interface Desk {
    /** Returns the parent if it is ready and no rank waits for it. */
    Optional<ForkParent> idleParent();

    void startWithout(LaunchSpec spec, Listener listener);

    void later(long ms, Runnable task);

    void note(String line);
  }

  /** A rank that waits for the answer of its standby. */
  private record Offer(LaunchSpec spec, Listener listener) {}

  private final ProcessLauncher processes;
  private final Path folder;
  private final StandbyMemory memory;
  private final long delayMs;
  private final Desk desk;
  private final Map<String, LaunchSpec> settled = new TreeMap<>(); // running ranks, by RANK
  private final Map<String, Standby> standbys = new ConcurrentHashMap<>();
  private final Map<Standby, Offer> offers = new ConcurrentHashMap<>();
  private Standby importing;
  private ImportCosts costs;
  private long bytesEach;
  private boolean off;
  private boolean watching;
  private boolean announced;
  private boolean retrying;

  /**
   * Has none yet.
   *
   * @param folder for their output, and for the costs of imports
   */
  Standbys(ProcessLauncher processes, Path folder, StandbyMemory memory, long delayMs, Desk desk) {
    this.processes = processes;
    this.folder = folder;
    this.memory = memory;
    this.delayMs = delayMs;
    this.desk = desk;
  }

  /** Makes the rank's standby the rank, or else has it started without one. */
  void start(LaunchSpec spec, Listener heard) {
    String rank = spec.environment().get("RANK");
    if (rank == null || !spec.environment().containsKey("MUSTER_PLAIN") || off) {
      desk.startWithout(spec, heard); // a managed worker has spares
      return;
    }
    var listener = new RankWatch(rank, spec, heard);
    endImporting(); // the restart needs the cores
    var standby = standbys.remove(rank);
    if (standby == null || !standby.fits(spec)) {
      if (standby != null) {
        standby.end(processes);
      }
      desk.startWithout(spec, listener);
      return;
    }
    offers.put(standby, new Offer(spec, listener));
    desk.later(ANSWER_MS, () -> withdraw(standby, "it has not answered"));
    try {
      standby.offer(spec);
    } catch (IOException e) {
      withdraw(standby, e.toString());
    }
  }

  private void withdraw(Standby standby, String reason) {
    var offer = offers.remove(standby);
    if (offer != null) {
      LOG.info("a rank is started without its standby: reason={}", reason);
      standby.end(processes);
      desk.startWithout(offer.spec, offer.listener);
    }
  }

  private void makeNext(long retryMs) {
    var rank = settled.keySet().stream().filter(each -> !standbys.containsKey(each)).findFirst();
    if (off || importing != null || rank.isEmpty()) {
      return;
    }
    var spec = settled.get(rank.get());
    var parent = desk.idleParent().filter(idle -> idle.fits(spec));
    if (parent.isEmpty()) {
      retry(retryMs);
    } else if (hasRoom()) {
      var logs = folder.resolve("standby-" + rank.get());
      importing = new Standby(spec, logs, (of, said) -> desk.later(0, () -> heard(of, said)));
      standbys.put(rank.get(), importing);
      order(parent.get());
    }
  }

  private void retry(long ms) {
    if (!retrying) {
      retrying = true;
      desk.later(
          ms,
          () -> {
            retrying = false;
            makeNext(Math.min(RETRY_MS_MAX, ms + ms / 4 + 1));
          });
    }
  }

  /** Twice what the missing standbys need, since the ranks may not have been at their peak. */
  private boolean hasRoom() {
    long missing = settled.keySet().stream().filter(rank -> !standbys.containsKey(rank)).count();
    long needed = 2 * (costs == null ? FIRST_BYTES : bytesEach * missing);
    long spare = memory.spareBytes();
    if (spare < needed) {
      var figures = "they need %,d MB, and %,d MB are available";
      turnOff(
          String.format(Locale.ROOT, figures, needed / 1_000_000, Math.max(0, spare) / 1_000_000));
    }
    return spare >= needed;
  }

  private void order(ForkParent parent) {
    try {
      importing.order(parent);
      watchMemory();
    } catch (IOException e) {
      LOG.info("cannot order a standby: cause={}", e.toString());
      endImporting();
    }
  }

  private void watchMemory() {
    if (watching || standbys.isEmpty()) {
      return;
    }
    long ms = memory.msUntilExhausted();
    if (ms == 0) {
      turnOff("the node is short of memory");
      return;
    }
    watching = true;
    desk.later(
        ms,
        () -> {
          watching = false;
          watchMemory();
        });
  }

  /** Returns whether the process that a parent has forked is a standby. */
  boolean claims(ForkParent.News.Born born) {
    if (importing == null || !importing.is(born)) {
      return false;
    }
    importing.adopt(born, processes);
    return true;
  }

  void parentGone() {
    if (importing != null && !importing.forked()) {
      endImporting();
      retry(delayMs);
    }
  }

  private void heard(Standby standby, List<String> said) {
    var rest = said.subList(1, said.size());
    var offer = offers.get(standby);
    if (offer != null) {
      if (said.getFirst().equals("taken")
          && standby.become(offer.spec, offer.listener, processes)) {
        offers.remove(standby);
        LOG.info("a standby has become a rank: pid={}", standby.pid());
      } else {
        withdraw(standby, String.join(": ", said));
      }
    } else if (standby != importing) {
      standbys.values().remove(standby); // it has ended; the next start of its rank brings another
    } else if (said.getFirst().equals("ready")) {
      ready(standby, ImportCosts.of(rest));
    } else if (said.getFirst().equals("unfit")) {
      desk.note("restarts have no standbys: " + rest.getFirst());
      turnOff(rest.getFirst());
    } else {
      turnOff("one has ended (%s); see %s".formatted(rest.getFirst(), standby.logs()));
    }
  }

  private void ready(Standby standby, ImportCosts measured) {
    importing = null;
    long bytes = ProcessMemory.of(standby.pid()).map(ProcessMemory::ownBytes).orElse(0L);
    bytesEach = Math.max(bytesEach, bytes);
    if (costs == null) {
      costs = measured;
      writeCosts();
    }
    if (!costs.worthStandbys()) {
      turnOff("the ranks' own imports are quick");
      return;
    }
    makeNext(delayMs / 10);
    if (!off
        && !announced
        && importing == null
        && standbys.keySet().containsAll(settled.keySet())) {
      announced = true;
      desk.note(costs.summary(bytesEach * standbys.size()));
    }
  }

  private void writeCosts() {
    var file = folder.resolve("costs.txt");
    try {
      Files.write(file, costs.details());
    } catch (IOException e) {
      LOG.info("cannot list the costs of imports: file={} cause={}", file, e.toString());
    }
  }

  /** Any thread. Returns the pids of those that end. */
  List<Long> giveUp(String figures) {
    var pids = standbys.values().stream().map(Standby::pid).filter(pid -> pid != 0).toList();
    desk.later(0, () -> turnOff("the node is short of memory: " + figures));
    return pids;
  }

  private void turnOff(String reason) {
    if (!off) {
      LOG.info("restarts have no standbys: reason={}", reason);
      if (costs != null && costs.worthStandbys()) {
        desk.note("restarts have no standbys: " + reason);
      }
    }
    endAll();
  }

  private void endAll() {
    off = true;
    importing = null;
    standbys.values().forEach(standby -> standby.end(processes));
    standbys.clear();
  }

  private void endImporting() {
    if (importing != null) {
      standbys.values().remove(importing);
      importing.end(processes);
      importing = null;
    }
  }

  void close() {
    endAll();
    offers.values().forEach(offer -> offer.listener.startFailed("the agent ends"));
    offers.clear();
  }

  /** A rank gets a standby once it has run for a while. */
  private final class RankWatch implements Listener {
    private final String rank;
    private final LaunchSpec spec;
    private final Listener listener;
    private volatile boolean ended;

    RankWatch(String rank, LaunchSpec spec, Listener listener) {
      this.rank = rank;
      this.spec = spec;
      this.listener = listener;
    }

    @Override
    public void started(long pid) {
      listener.started(pid);
      desk.later(delayMs, this::settle);
    }

    private void settle() {
      if (!ended) {
        settled.put(rank, spec);
        dropThoseOfFormerRanks();
        desk.later(delayMs / 10, () -> makeNext(delayMs / 10)); // its neighbors settle meanwhile
      }
    }

    @Override
    public void startFailed(String reason) {
      listener.startFailed(reason);
    }

    @Override
    public void ended(Exit exit, long noticedNs) {
      ended = true;
      desk.later(0, () -> settled.remove(rank, spec));
      listener.ended(exit, noticedNs);
    }

    /** After a resize the node has other ranks. */
    private void dropThoseOfFormerRanks() {
      for (var former : List.copyOf(standbys.keySet())) {
        if (!settled.containsKey(former) && standbys.get(former) != importing) {
          standbys.remove(former).end(processes);
        }
      }
    }
  }
}
