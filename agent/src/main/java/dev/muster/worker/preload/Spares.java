package dev.muster.worker.preload;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.LocalCodec;
import dev.muster.protocol.local.ToWorker;
import dev.muster.worker.process.LaunchSpec;
import dev.muster.worker.process.ProcessMemory;
import dev.muster.worker.process.WorkerLauncher.Listener;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The pool of a node's processes that wait for a rank. All of them yield the cores to the ranks
 * until the group ends, and all are ended when memory is short. Any thread.
 *
 * <p>The script's recovery level decides how far they run ahead. For recovery in place, the master
 * orders a worker that runs the script's beginning and can take any rank. Where all ranks restart,
 * the pool forks a {@link RankSpare} for each rank, if the imports that a parent cannot share are
 * slow. These spares import one after the other, and the first spare measures the time and the
 * memory.
 */
public final class Spares implements AutoCloseable {
  /**
   * The delay before the first spare. A short script is over by then, and a restart has had the
   * cores for itself.
   */
  public static final long DELAY_MS = 10_000;

  private static final Logger LOG = LoggerFactory.getLogger(Spares.class);
  private static final long FIRST_BYTES = 1_000_000_000; // until a spare has been measured

  /** The services that the pool needs from its node. */
  public interface Node {
    /** Starts a process that no spare has run ahead for. */
    void start(LaunchSpec spec, Listener listener);

    /** Has a parent fork the spare, at a moment when no rank waits. */
    void fork(RankSpare spare);

    /** Lowers the priority of a process, and returns the action that restores the priority. */
    Runnable lower(long pid);

    /** Learns whether the managed ranks have made their group's first step. */
    void training(boolean steps);

    /** Returns the memory that is left when the ranks are at their peak. */
    long freeBytes();

    /** Shows a line to the user. */
    void note(String line);
  }

  private static final class Worker {
    LaunchSpec spec;
    ToWorker.Form form; // of its newest group; null if its variables name its rank
    boolean hasRank;
    long pid;
  }

  private final Node node;
  private final Path folder;
  private final long delayMs;
  private final Map<WorkerId, Worker> workers = new HashMap<>();
  private final Map<Integer, Worker> restarting = new TreeMap<>(); // by local rank
  private final Deque<RankSpare> waiting = new ArrayDeque<>(); // in the same order
  private final List<Runnable> lowered = new ArrayList<>();
  private Thread filling;
  private RankSpare importing;
  private ImportCosts costs;
  private long bytesEach;
  private long generation; // 0: the group has ended
  private boolean runsScript;
  private boolean isTraining;
  private boolean isAnnounced;
  private boolean isOff;

  /**
   * Creates an empty pool.
   *
   * @param folder for the spares' output, and for the costs of imports
   */
  public Spares(Node node, Path folder, long delayMs) {
    this.node = node;
    this.folder = folder;
    this.delayMs = delayMs;
  }

  /** The job's workers are scripts that get their rank after their start. */
  public synchronized void runsScript() {
    if (!runsScript) {
      runsScript = true;
      node.training(false);
    }
  }

  /** Gives the worker the next spare as its process, or starts a new process. */
  public synchronized void start(WorkerId id, LaunchSpec spec, Listener listener) {
    var worker = new Worker();
    worker.spec = spec;
    workers.put(id, worker);
    var spare = waiting.poll();
    if (spare == null) {
      node.start(spec, listener);
    } else {
      Thread.startVirtualThread(() -> {
        if (!spare.become(spec, listener)) {
          node.start(spec, listener);
        }
      });
    }
    if (spec.environment().containsKey("MUSTER_PLAIN")) {
      worker.hasRank = true;
      restarts(Integer.parseInt(spec.environment().get("LOCAL_RANK")), worker);
    }
  }

  /** The worker's process runs. */
  public synchronized void started(WorkerId id, long pid) {
    Optional.ofNullable(workers.get(id)).ifPresent(worker -> worker.pid = pid);
    if (isTraining) {
      lowered.add(node.lower(pid));
    }
  }

  /** The worker's process is gone. */
  public synchronized void ended(WorkerId id) {
    var worker = workers.remove(id);
    boolean isMember = worker != null && worker.hasRank;
    if (isMember && (worker.form == null || worker.form.generation() == generation)) {
      await(0); // there may be no other member to get the revocation
    }
  }

  /** The agent has sent this message to a worker. */
  public synchronized void sent(WorkerId id, ToWorker message) {
    switch (message) {
      case ToWorker.Form form when workers.containsKey(id) -> {
        if (form.generation() != generation) {
          await(form.generation());
          endWaiting(); // the members have taken their spares
        }
        workers.get(id).form = form;
        workers.get(id).hasRank = true;
      }
      case ToWorker.Revoke revoke when revoke.generation() >= generation -> await(0);
      default -> {}
    }
  }

  /** A script that reports step 0 as its first is restarted as a whole. */
  public synchronized void received(WorkerId id, FromWorker message) {
    if (runsScript
        && message instanceof FromWorker.Stepped(var steppedGeneration, var step)
        && steppedGeneration == generation) {
      trains(true);
      var worker = workers.get(id);
      if (step == 0 && worker != null && worker.form != null) {
        restarts(worker.form.localRank(), worker);
      }
    }
  }

  /** Restores the spares' priority for the next group, and ends a spare that is still importing. */
  private void await(long next) {
    generation = next;
    restarting.clear();
    stopFilling();
    lowered.forEach(Runnable::run);
    lowered.clear();
    trains(false);
  }

  private void trains(boolean now) {
    if (isTraining != now) {
      isTraining = now;
      node.training(now);
    }
  }

  private void restarts(int localRank, Worker worker) {
    if (!isOff && worker.spec.preload() && restarting.put(localRank, worker) != worker) {
      stopFilling();
      filling = Thread.ofVirtual().name("spares").start(this::fill);
    }
  }

  private void stopFilling() {
    if (filling != null) {
      filling.interrupt();
    }
    if (importing != null) {
      importing.end();
      importing = null;
    }
  }

  private void fill() {
    try {
      Thread.sleep(delayMs);
      for (var spare = next(null, List.of()); spare != null; ) {
        spare = next(spare, spare.awaitImports());
      }
    } catch (InterruptedException stopped) {
      LOG.debug("no further spare is made for this group");
    }
  }

  /**
   * Orders the spare of the next rank. Returns null if there is no further one.
   *
   * @param former the spare that has sent {@code said}; null at the first call
   */
  private synchronized RankSpare next(RankSpare former, List<String> said) {
    if (Thread.interrupted()) {
      return null;
    }
    if (former == null) {
      endWaiting(); // the spares of an earlier group
    } else {
      admit(former, said.getFirst(), said.subList(1, said.size()));
    }
    var missing = restarting.entrySet().stream().skip(waiting.size()).toList();
    if (isOff || missing.isEmpty() || !hasRoom(missing.size())) {
      if (!isOff && !isAnnounced) {
        isAnnounced = true;
        node.note(costs.summary(bytesEach * waiting.size()));
      }
      return null;
    }
    var rank = missing.getFirst().getValue();
    var form = rank.form == null ? new byte[0] : new LocalCodec().encode(rank.form);
    var logs = folder.resolve("spare-" + missing.getFirst().getKey());
    importing =
        new RankSpare(rank.spec, new String(form, StandardCharsets.UTF_8), logs, this::lower);
    node.fork(importing);
    return importing;
  }

  private synchronized void lower(long pid) {
    lowered.add(node.lower(pid));
  }

  private void admit(RankSpare spare, String word, List<String> arguments) {
    if (word.equals("unfit")) {
      node.note("restarts have no spares: " + arguments.getFirst());
      turnOff(arguments.getFirst());
    } else if (!word.equals("ready")) {
      turnOff("a spare has ended (%s); see %s".formatted(arguments.getFirst(), spare.spec.logs()));
    } else {
      importing = null;
      waiting.add(spare);
      long bytes = ProcessMemory.of(spare.pid()).map(ProcessMemory::ownBytes).orElse(0L);
      bytesEach = Math.max(bytesEach, bytes);
      if (costs == null) {
        costs = ImportCosts.of(arguments);
        writeCosts();
      }
      if (!costs.worthSpares()) {
        turnOff("the ranks' own imports are quick");
      }
    }
  }

  /**
   * Requires twice the memory of the missing spares, since the ranks may not have been at their
   * peak.
   */
  private boolean hasRoom(int missing) {
    long needed = 2 * (costs == null ? FIRST_BYTES : bytesEach * missing);
    long free = Math.max(0, node.freeBytes());
    if (free < needed) {
      var figures = "they need %,d MB, and %,d MB are available";
      turnOff(String.format(Locale.ROOT, figures, needed / 1_000_000, free / 1_000_000));
    }
    return free >= needed;
  }

  private void writeCosts() {
    var file = folder.resolve("costs.txt");
    try {
      Files.write(file, costs.details());
    } catch (IOException e) {
      LOG.info("cannot list the costs of imports: file={} cause={}", file, e.toString());
    }
  }

  /** Returns the processes that have no rank. */
  public synchronized List<Long> pids() {
    var ofWorkers = workers.values().stream().filter(w -> !w.hasRank).map(w -> w.pid);
    var ofRanks = Stream.concat(waiting.stream(), Stream.ofNullable(importing)).map(RankSpare::pid);
    return Stream.concat(ofWorkers, ofRanks).filter(pid -> pid != 0).toList();
  }

  /**
   * Ends the spares that the master does not know, and makes no more. The master ends the warm
   * spares.
   */
  public synchronized void giveUp(String figures) {
    turnOff("the node is short of memory: " + figures);
  }

  private void turnOff(String reason) {
    if (!isOff) {
      LOG.info("restarts have no spares: reason={}", reason);
      if (costs != null && costs.worthSpares()) {
        node.note("restarts have no spares: " + reason);
      }
    }
    close();
  }

  private void endWaiting() {
    waiting.forEach(RankSpare::end);
    waiting.clear();
  }

  @Override
  public synchronized void close() {
    isOff = true;
    stopFilling();
    endWaiting();
  }
}
