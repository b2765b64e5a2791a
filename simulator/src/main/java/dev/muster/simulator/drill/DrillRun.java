package dev.muster.simulator.drill;

import dev.muster.master.account.TimeClass;
import dev.muster.master.job.state.JobConfig;
import dev.muster.protocol.RunId;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.TrainingChecks;
import dev.muster.simulator.Hosts;
import dev.muster.simulator.World;
import dev.muster.simulator.account.DrillLedger;
import dev.muster.simulator.calm.EventByEventTime;
import dev.muster.simulator.calm.FastForwardTime;
import dev.muster.simulator.check.Checks;
import dev.muster.simulator.cluster.Cluster;
import dev.muster.simulator.cluster.ClusterListener;
import dev.muster.simulator.cluster.Listeners;
import dev.muster.simulator.cluster.Masters;
import dev.muster.simulator.cluster.SilentFaults;
import dev.muster.simulator.cluster.SimulatedAutopilot;
import dev.muster.simulator.cluster.TimeSkipping;
import dev.muster.simulator.fault.Fault;
import dev.muster.simulator.fault.Injector;
import dev.muster.simulator.fault.Plan;
import dev.muster.simulator.fault.Strike;
import dev.muster.simulator.fault.Topology;
import dev.muster.simulator.fault.Verb;
import dev.muster.simulator.masters.SharedMasters;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.Function;
import java.util.function.Predicate;

/** Plays a drill with one seed: the same seed gives the same history. */
public final class DrillRun {
  private static final long SECOND = 1_000_000_000L;
  private static final long STEPS = 1_000_000_000L; // the horizon ends the drill, not the job

  private final Drill drill;
  private final long seed;
  private final Injector injector;
  private final World world;
  private final Cluster cluster;
  private final boolean killsMaster;
  private final DrillLedger ledger;
  private final Checks checks;
  private final ClusterListener listeners;
  private final Story story = new Story();
  private final Provoked provoked = new Provoked();
  private long stepsHalfway;
  private long failures;
  private final List<String> told = new ArrayList<>();
  private final Violations violations = new Violations();

  /**
   * @param waits whether lines that wait for an observation strike; a plan that was played has them
   */
  private DrillRun(
      Drill drill,
      Plan plan,
      boolean waits,
      World world,
      Hosts hosts,
      boolean elides,
      List<ClusterListener> others) {
    this.drill = drill;
    this.seed = plan.seed();
    this.injector =
        new Injector(plan, waits ? drill.faults() : List.of(), drill.fleet(), drill.window());
    this.world = world;
    this.ledger = new DrillLedger(drill.nodes(), drill.slots());
    var config =
        JobConfig.of(
                new RunId("drill"),
                has(plan, waits, Verb::silent)
                    ? spec(drill, seed).with(SilentFaults.CHECKS)
                    : spec(drill, seed),
                drill.nodes(),
                drill.policy().leaseNs(),
                drill.policy().beatNs())
            .trainingMeanwhile(drill.policy().autopilot())
            .withMaxKillsWithoutProgress(drill.policy().maxKillsWithoutProgress());
    this.checks =
        new Checks(
            config,
            drill.costs(),
            drill.checkpoints(),
            drill.saving(),
            drill.nodes(),
            drill.slots(),
            (nowNs, text) -> violated(text));
    this.listeners = listeners(others);
    this.cluster =
        new Cluster(
            world,
            hosts,
            config,
            drill.costs(),
            drill.checkpoints(),
            drill.saving(),
            drill.nodes(),
            drill.slots(),
            listeners,
            masters(),
            way(elides),
            this::violated);
    cluster.domains(this::domains);
    if (drill.policy().queue().cap() > 0) {
      int ranksOfNode = Math.min(drill.slots(), drill.gpusPerNode());
      cluster.scheduledBy(drill.policy().queue(), Math.ceilDiv(drill.workers(), ranksOfNode));
    }
    this.killsMaster = killsMaster(plan, waits);
    if (!killsMaster) {
      cluster.master().neverKilled();
    }
  }

  private Masters.Way masters() {
    var places = drill.masters();
    return places.masters() == 0
        ? Masters.ONE
        : (in, of, violations) -> new SharedMasters(in, of, places, violations);
  }

  /** Nodes with several masters or checkpoints of the job do more than what can be computed. */
  private TimeSkipping.Way way(boolean elides) {
    return elides && !drill.saving().on() && drill.masters().masters() == 0
        ? FastForwardTime::new
        : (_, _) -> new EventByEventTime();
  }

  private List<String> domains(int node) {
    var fleet = drill.fleet();
    return List.of(
        "power-" + fleet.domainOf(Topology.Scope.POWER, node),
        "rack-" + fleet.domainOf(Topology.Scope.RACK, node));
  }

  private boolean killsMaster(Plan plan, boolean waits) {
    return drill.masters().masters() > 0 || has(plan, waits, Verb::endsMaster);
  }

  private boolean has(Plan plan, boolean waits, Predicate<Verb> such) {
    return plan.faults().stream().map(Fault::verb).anyMatch(such)
        || waits && drill.faults().stream().anyMatch(line -> such.test(line.verb()));
  }

  /** Plays what the drill's lines and its profile expand to. */
  public static Outcome play(Drill drill, long seed) {
    return play(drill, seed, HostKind.CORE);
  }

  /**
   * The same history on either kind of host.
   *
   * @param others hear what happens, and change nothing
   */
  public static Outcome play(Drill drill, long seed, HostKind kind, ClusterListener... others) {
    return play(drill, drill.plan(seed), true, kind, true, others);
  }

  /** Plays the faults of a plan and no other: what a run gave out as played gives the same run. */
  public static Outcome replay(Drill drill, Plan plan, HostKind kind, ClusterListener... others) {
    return play(drill, plan, false, kind, true, others);
  }

  /**
   * @param waits whether lines that wait for an observation strike
   * @param elides whether beats are computed as long as nothing can come of them, or all played
   * @param others hear what happens
   */
  static Outcome play(
      Drill drill,
      Plan plan,
      boolean waits,
      HostKind kind,
      boolean elides,
      ClusterListener... others) {
    return play(drill, plan, waits, kind::open, elides, others);
  }

  /** As the others, on hosts of the caller's: how a test plants a bug. */
  public static Outcome play(
      Drill drill,
      Plan plan,
      boolean waits,
      Function<World, Hosts> kind,
      boolean elides,
      ClusterListener... others) {
    var world = new World(plan.seed(), plan.buggified());
    try (var hosts = kind.apply(world)) {
      return new DrillRun(drill, plan, waits, world, hosts, elides, List.of(others)).play();
    }
  }

  private ClusterListener listeners(List<ClusterListener> others) {
    var all = new ArrayList<ClusterListener>(others);
    all.addAll(List.of(ledger, checks.listener(), watcher(), story, provoked));
    return new Listeners(all);
  }

  private ClusterListener watcher() {
    return new ClusterListener() {
      @Override
      public void noted(long nowNs, Observation note) {
        injector.observed(note, nowNs);
      }
    };
  }

  static JobSpec spec(Drill drill, long seed) {
    return new JobSpec(
            drill.name(),
            seed,
            Math.min(STEPS, Long.MAX_VALUE / 4 / longestStepNs(drill)), // their time fits a long
            drill.workers(),
            drill.minWorkers(),
            drill.spares(),
            drill.policy().replace(),
            3,
            Integer.MAX_VALUE,
            drill.horizonNs(),
            drill.policy().lastCallNs(),
            drill.policy().startTimeoutNs(),
            SECOND,
            JobSpec.STOP_WITHIN_NS,
            new JobSpec.Hang(drill.policy().hangFactor(), drill.policy().hangFloorNs()),
            List.of(),
            JobSpec.Checkpoint.OFF,
            JobSpec.Data.STEP,
            new JobSpec.WorkerSpec(
                true,
                List.of("simulated"),
                Map.of(),
                drill.settings(drill.policy()),
                1 << 20,
                JobSpec.Gpus.OFF,
                JobSpec.Store.AGENT,
                JobSpec.Groups.AGENT),
            TrainingChecks.DEFAULT)
        .with(drill.saving().settings());
  }

  private static long longestStepNs(Drill drill) {
    return drill.costs().stepNs() + drill.checkpoints().stallNs();
  }

  private Outcome play() {
    cluster.start();
    if (drill.policy().autopilot()) {
      new SimulatedAutopilot(world, cluster).begin();
    }
    if (drill.phases().livenessNs() > 0) {
      long halfwayNs = drill.horizonNs() - drill.phases().livenessNs() / 2;
      world.after(halfwayNs, () -> stepsHalfway = cluster.committed());
    }
    while (!over() && world.nowNs() < drill.horizonNs()) {
      long untilNs = Math.min(injector.nextNs(), drill.horizonNs());
      if (!world.runUntil(() -> over() || injector.changed(), untilNs)) {
        world.runUntil(untilNs); // a fault strikes after all else of its nanosecond
        injector.due(untilNs).forEach(this::strike);
      }
    }
    if (!over() && drill.phases().livenessNs() > 0) {
      Liveness.check(drill, stepsHalfway, cluster.committed(), this::violated);
    }
    var booked = ledger.close(drill.horizonNs(), cluster.training());
    var overheadNs = drill.costs().overheadIn(booked.of(TimeClass.PRODUCTIVE));
    var account = booked.withProductiveAs(TimeClass.OVERHEAD, overheadNs);
    checks.end(world.nowNs(), account);
    var productive = account.of(TimeClass.PRODUCTIVE);
    long steps = cluster.committed();
    String end = cluster.result() == null ? "" : cluster.result().reason();
    var recoveries = story.recoveries();
    endEarly();
    return new Outcome(
        seed,
        steps,
        (double) steps * drill.costs().trainingNs() / drill.horizonNs(),
        productive.doubleValue() / drill.workers() / drill.horizonNs(),
        failures,
        story.generations(),
        story.late(),
        recoveries,
        List.copyOf(told),
        violations.told(),
        violations.count(),
        end,
        provoked.provoked(),
        world.traceHash(),
        world.events(),
        account,
        world.buggifier().taken(),
        injector.played());
  }

  /** A job that makes checkpoints on storage ends before its last step, after all else. */
  private void endEarly() {
    if (!over() && drill.phases().livenessNs() > 0 && drill.saving().settings().persists()) {
      checks.jobEnds();
      new EarlyEnd(drill, world, cluster, killsMaster).play().ifPresent(this::violated);
    }
  }

  private void violated(String text) {
    violations.add(at(), text);
  }

  private String at() {
    return String.format(Locale.ROOT, "%.3f s ", world.nowNs() / 1e9);
  }

  /** Also when somebody broke an invariant and nobody wants to know what comes after. */
  private boolean over() {
    return cluster.result() != null || drill.stopAtViolation() && !violations.isEmpty();
  }

  private void strike(Fault fault) {
    checks.disturbed(world.nowNs() + Math.max(0, fault.forNs()));
    boolean struck = Strike.strike(fault, cluster);
    if (struck) {
      failures++;
      listeners.struck(world.nowNs(), fault.nodes(), fault.toString());
    }
    told.add(at() + fault + (struck ? "" : ": no target for this fault"));
  }
}
