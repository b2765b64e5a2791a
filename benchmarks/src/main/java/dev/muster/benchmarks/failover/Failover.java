package dev.muster.benchmarks.failover;

import dev.muster.benchmarks.harness.Runs;
import dev.muster.cli.process.LiveWorkers;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunState;
import dev.muster.worker.data.Audit;
import dev.muster.worker.data.SampleAudit;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;

/**
 * A run of three masters that loses the one that leads, again and again. Which steps are committed
 * the control pages of its workers show. One thread.
 */
public final class Failover implements AutoCloseable {
  private static final long LOOK_NS = TimeUnit.MILLISECONDS.toNanos(2);
  private static final long PATIENCE_NS = TimeUnit.MINUTES.toNanos(2);
  private static final long CALM_NS = TimeUnit.SECONDS.toNanos(3);

  /** Spares that are ready rehearse for at most ten seconds; each has a host of its own in life. */
  private static final long WARM_NS = TimeUnit.SECONDS.toNanos(11);

  private static final long NEWS_MS = 2_000; // progress is told twice a second
  private static final int LAST_WORDS = 40;
  private static final List<String> MILESTONES =
      List.of("master.resumed", "generation.revoked", "generation.formed", "recovery.done");

  /**
   * What trains.
   *
   * @param ranks ranks per host
   * @param spares spares per host
   * @param job the end of the line of {@code muster master}: model and settings, or a script
   */
  public record Plan(int ranks, int spares, List<String> job) {}

  /** Something did not come in time. */
  public static final class StuckException extends IOException {
    private static final long serialVersionUID = 1;

    StuckException(String what, List<String> lastWords) {
      super(what + " does not come in two minutes\n" + String.join("\n", lastWords));
    }
  }

  private final Masters masters;
  private final int workers;
  private final int spares;
  private final Map<Path, LiveWorkers> pages = new TreeMap<>();

  /**
   * Starts it.
   *
   * @param scratch an empty folder
   */
  public Failover(Plan plan, Path scratch) throws IOException {
    workers = 3 * plan.ranks();
    spares = 3 * plan.spares();
    var job = new ArrayList<>(List.of("--workers", "" + workers, "--spares", "" + spares));
    job.addAll(plan.job());
    masters = new Masters(scratch, job, plan.ranks() + plan.spares());
  }

  /** Loses the leader once all is well, and restores what was lost. */
  public Turn turn(Loss loss) throws IOException {
    var before = settled();
    var lost = masters.leader().orElseThrow();
    masters.unplug(loss, lost.host());
    final long sinceMillis = System.currentTimeMillis();
    long committedNs = System.nanoTime();
    long step = newestStep();
    masters.lose(loss, lost.host());
    long longestNs = 0;
    long calmSinceNs = System.nanoTime();
    long generation = before.generation();
    long dueNs = 0; // to look at files, which takes longer than a step
    boolean over = false;
    for (long nowNs = committedNs; !over; nowNs = System.nanoTime()) {
      long newest = newestStep();
      if (newest > step) {
        longestNs = Math.max(longestNs, nowNs - committedNs);
        committedNs = nowNs;
        step = newest;
      }
      if (nowNs - dueNs >= 50 * LOOK_NS) {
        dueNs = nowNs;
        var now = progress();
        boolean trains = now.state() == RunState.RUNNING && now.generation() == generation;
        boolean led = masters.leader().filter(leader -> leader.term() > lost.term()).isPresent();
        boolean calm = trains && led && nowNs - committedNs < CALM_NS;
        calmSinceNs = calm ? calmSinceNs : nowNs;
        generation = now.generation();
        over = nowNs - calmSinceNs >= CALM_NS;
      }
      require(nowNs - committedNs < PATIENCE_NS, "a committed step");
      LockSupport.parkNanos(LOOK_NS);
    }
    var turn = told(loss, longestNs, before, sinceMillis);
    masters.restore(loss, lost.host());
    return turn;
  }

  /** Loses nothing for so long, and sees who is given up all the same. */
  public Vigil vigil(long minutes) throws IOException {
    settled();
    final long sinceMillis = System.currentTimeMillis();
    var system = ManagementFactory.getOperatingSystemMXBean();
    double load = 0;
    for (long minute = 0; minute < minutes; minute++) {
      long untilNs = System.nanoTime() + TimeUnit.MINUTES.toNanos(1);
      while (System.nanoTime() - untilNs < 0) {
        LockSupport.parkNanos(50 * LOOK_NS);
      }
      load += system.getSystemLoadAverage() / minutes;
    }
    var events =
        Runs.events(masters.folder(masters.leader().orElseThrow().host())).stream()
            .filter(event -> event.atEpochMillis() >= sinceMillis)
            .toList();
    return new Vigil(minutes, load, system.getAvailableProcessors(), events);
  }

  /** Stops the run once it is whole, and counts the samples that its ranks have used. */
  public Audit end() throws IOException {
    settled();
    masters.stop();
    return SampleAudit.of(masters.samples());
  }

  private Turn told(Loss loss, long longestNs, Progress before, long sinceMillis)
      throws IOException {
    var leader = masters.leader().orElseThrow().host();
    var events =
        Runs.events(masters.folder(leader)).stream()
            .filter(event -> event.atEpochMillis() >= sinceMillis)
            .toList();
    var groups =
        events.stream()
            .flatMap(event -> GroupFormed.in(event).stream())
            .filter(group -> group.generation() > before.generation())
            .toList();
    return new Turn(
        loss,
        longestNs / 1e9,
        groups.size(),
        groups.stream().mapToLong(GroupFormed::lostSteps).sum(),
        events.stream().anyMatch(Failover::awaitsLease),
        events.stream()
            .filter(event -> MILESTONES.contains(event.topic()))
            .map(event ->
                new Turn.Milestone(milestone(event), (event.atEpochMillis() - sinceMillis) / 1e3))
            .toList());
  }

  private static String milestone(Event event) {
    return GroupFormed.in(event)
        .filter(group -> group.fetched() > 0)
        .map(group -> "%s (shards from peers: %d)".formatted(event.topic(), group.fetched()))
        .orElse(event.topic());
  }

  private static boolean awaitsLease(Event event) {
    return event.topic().equals("generation.waiting")
        || event.text().contains("until its lease expires");
  }

  /** All ranks train, all spares are warm, and all masters hear of it. */
  private Progress settled() throws IOException {
    long deadlineNs = System.nanoTime() + PATIENCE_NS;
    long sinceNs = System.nanoTime();
    while (System.nanoTime() - sinceNs < WARM_NS) {
      require(System.nanoTime() - deadlineNs < 0, "a run of all ranks and masters");
      if (!isWhole()) {
        sinceNs = System.nanoTime();
      }
      LockSupport.parkNanos(50 * LOOK_NS);
    }
    return progress();
  }

  private boolean isWhole() throws IOException {
    for (var host : List.of("a", "b", "c")) {
      var now = Runs.progress(masters.folder(host));
      boolean whole =
          now.state() == RunState.RUNNING
              && now.workers() == workers
              && now.spares() == spares
              && now.updatedEpochMillis() > System.currentTimeMillis() - NEWS_MS;
      if (!whole) {
        return false;
      }
    }
    return true;
  }

  /** The newest that any master has. */
  private Progress progress() throws IOException {
    var newest = Progress.NONE;
    for (var host : masters.hosts()) {
      var told = Runs.progress(masters.folder(host));
      newest = told.updatedEpochMillis() > newest.updatedEpochMillis() ? told : newest;
    }
    return newest;
  }

  private long newestStep() throws IOException {
    long newest = 0;
    for (var host : masters.hosts()) {
      for (var folder : masters.shared(host)) {
        newest = Math.max(newest, pages.computeIfAbsent(folder, LiveWorkers::new).step());
      }
    }
    return newest;
  }

  private void require(boolean inTime, String what) throws IOException {
    if (!inTime) {
      throw new StuckException(what, masters.lastWords(LAST_WORDS));
    }
  }

  @Override
  public void close() throws IOException {
    pages.values().forEach(LiveWorkers::close);
    masters.close();
  }
}
