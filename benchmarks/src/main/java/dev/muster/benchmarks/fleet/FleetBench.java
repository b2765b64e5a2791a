package dev.muster.benchmarks.fleet;

import dev.muster.benchmarks.fleet.StandInMain.Request;
import dev.muster.benchmarks.harness.Wait;
import dev.muster.protocol.Median;
import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.JobDetail.Doing;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;

/** Takes one fleet through its start, some losses of a rank, idle time and the loss of a master. */
public final class FleetBench {
  private static final long POLL_NS = 100_000_000L;
  private static final long STEP_NS = 1_000_000_000L;

  /**
   * What to measure.
   *
   * @param ranks ranks per agent
   * @param processes among which the agents are divided
   * @param losses how many times a rank is lost; the median is reported
   * @param idle for how long the group trains undisturbed
   * @param limit for each thing that is waited for
   */
  public record Plan(
      int agents,
      int ranks,
      int masters,
      int processes,
      int losses,
      Duration idle,
      Duration limit) {}

  /**
   * What was measured.
   *
   * @param problem why figures are missing; empty if none is
   */
  public record Result(Map<Figure, Double> figures, String problem) {}

  private final Plan plan;
  private final MasterProcesses masters;
  private final StandIns agents;
  private final Map<Figure, Double> figures = new EnumMap<>(Figure.class);

  private FleetStatus status;
  private long steppedGeneration;
  private long steppedNs;
  private long formed; // the newest generation in the masters' events
  private long training; // the newest that has trained there
  private long incarnation;
  private int leader;
  private int followed = -1; // the master whose events are read
  private EventTail events;

  private FleetBench(Plan plan, MasterProcesses masters, StandIns agents) {
    this.plan = plan;
    this.masters = masters;
    this.agents = agents;
  }

  /** Runs the benchmark in an empty folder, and leaves no process behind. */
  public static Result run(Plan plan, Path scratch) throws IOException {
    try (var masters = new MasterProcesses(plan, scratch);
        var agents = new StandIns()) {
      var bench = new FleetBench(plan, masters, agents);
      try {
        bench.measure();
        return new Result(bench.figures, "");
      } catch (IOException failed) {
        return new Result(bench.figures, failed.getMessage());
      }
    }
  }

  private void measure() throws IOException {
    agents.start(plan, masters.folder(0), masters.addresses());
    masters.startAll();
    await("a leader", () -> masters.leader() >= 0);
    leader = masters.leader();
    start();
    loseRanks();
    idle();
    figures.put(Figure.LINKS_LOST, (double) status.linksLost());
    loseLeader();
    figures.put(Figure.GROUPS_LOST, formed - 2.0 - plan.losses());
    figures.put(Figure.LEASE_AGE, status.unleasedNs() / 1e9);
    figures.put(Figure.LEASES_EXPIRED, (double) status.leasesExpired());
  }

  private void start() throws IOException {
    final var cpu = masters.cpuSeconds();
    final long beginNs = System.nanoTime();
    agents.ask(Request.CONNECT, 0);
    await("all agents to register", () -> status.master() > 0);
    figures.put(Figure.REGISTERED, (status.welcomedNs() - beginNs) / 1e9);
    awaitTraining(0);
    figures.put(Figure.FIRST_GROUP, (status.formedNs() - beginNs) / 1e9);
    leader = masters.leader();
    figures.put(Figure.START_CPU, cpuSince(cpu));
    perAgent(Figure.START_CPU_PER_AGENT, Figure.START_CPU);
    await("all standby links", () -> status.standbyMissing() == 0);
    figures.put(Figure.STANDBY, (System.nanoTime() - beginNs) / 1e9);
  }

  private void perAgent(Figure milliseconds, Figure seconds) {
    figures.put(milliseconds, figures.get(seconds) * 1e3 / plan.agents());
  }

  private void loseRanks() throws IOException {
    var revoked = new ArrayList<Double>();
    var regrouped = new ArrayList<Double>();
    var cpuMs = new ArrayList<Double>();
    for (int loss = 0; loss < plan.losses(); loss++) {
      long former = status.generation();
      long stepped = steppedNs;
      await("a step", () -> steppedNs != stepped); // Kills without progress would end the job.
      final var cpu = masters.cpuSeconds();
      long lostNs = System.nanoTime();
      status = agents.ask(Request.LOSE, 37L * loss);
      awaitTraining(former);
      revoked.add((status.revokedNs() - lostNs) / 1e6);
      regrouped.add((status.formedNs() - lostNs) / 1e6);
      cpuMs.add(cpuSince(cpu) * 1e3);
    }
    figures.put(Figure.REVOKED, Median.upper(revoked));
    figures.put(Figure.REGROUPED, Median.upper(regrouped));
    figures.put(Figure.LOSS_CPU, Median.upper(cpuMs));
  }

  private void idle() throws IOException {
    var cpu = masters.cpuSeconds();
    long beginNs = System.nanoTime();
    while (System.nanoTime() - beginNs < plan.idle().toNanos()) {
      poll();
    }
    figures.put(Figure.IDLE_CORES, cpuSince(cpu) / ((System.nanoTime() - beginNs) / 1e9));
    perAgent(Figure.IDLE_CPU_PER_AGENT, Figure.IDLE_CORES);
    figures.put(Figure.MEMORY, masters.peakMebibytes(leader));
  }

  /** The new leader has to prove itself with one more loss, which is not timed. */
  private void loseLeader() throws IOException {
    long former = status.master();
    long killedNs = System.nanoTime();
    masters.kill(leader);
    final var cpu = masters.cpuSeconds();
    await("all agents to come back", () -> status.master() > former);
    figures.put(Figure.BACK, (status.welcomedNs() - killedNs) / 1e9);
    leader = masters.leader();
    figures.put(Figure.BACK_CPU, cpuSince(cpu));
    perAgent(Figure.BACK_CPU_PER_AGENT, Figure.BACK_CPU);
    awaitTraining(0);
    long generation = status.generation();
    status = agents.ask(Request.LOSE, 0);
    awaitTraining(generation);
  }

  private double cpuSince(double[] before) {
    return masters.cpuSeconds()[leader] - before[leader];
  }

  private void awaitTraining(long after) throws IOException {
    await(
        "the group after generation " + after + " to train",
        () -> status.generation() > after && training == status.generation());
  }

  private void await(String what, Wait.Poll<Boolean> condition) throws IOException {
    long beginNs = System.nanoTime();
    do {
      poll();
      if (System.nanoTime() - beginNs > plan.limit().toNanos()) {
        throw new IOException(
            "waited %d s for %s; the master: %s"
                .formatted(plan.limit().toSeconds(), what, masters.lastWords(leader)));
      }
    } while (!condition.read());
  }

  /** A group makes its first step as soon as all its agents know of it, then one a second. */
  private void poll() throws IOException {
    LockSupport.parkNanos(POLL_NS);
    masters.requireAlive();
    status = agents.ask(Request.STATUS, 0);
    long generation = status.generation();
    if (generation > steppedGeneration
        || generation > 0 && System.nanoTime() - steppedNs > STEP_NS) {
      steppedGeneration = generation;
      steppedNs = System.nanoTime();
      agents.ask(Request.STEP, generation);
    }
    readEvents();
  }

  private void readEvents() throws IOException {
    if (status.master() > incarnation) { // Also an election that the benchmark did not cause.
      incarnation = status.master();
      leader = masters.leader();
    }
    if (leader != followed) {
      followed = leader;
      events = new EventTail(masters.folder(leader).events());
    }
    events.readAll(event -> {
      if (event.topic().equals("generation.formed")) {
        formed = ((Number) event.fields().get("generation")).longValue();
      } else if (Doing.TRAINING.in(event)) {
        training = formed;
      }
    });
  }
}
