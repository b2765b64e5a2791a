package dev.muster.benchmarks.fleet;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.TrainingTime;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.Activity;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.Milestone;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * Sends the messages of an agent with GPUs whose workers obey every command at once. Its group
 * makes a step whenever the benchmark says so.
 */
final class StandInAgent {
  private static final long REPORT_NS = 10_000_000_000L;
  private static final long GIB = 1L << 30;

  private final NodeId node;
  private final String address; // Only other agents would connect to it.
  private final int ranks;
  private final Consumer<ToMaster> master;
  private final TreeSet<WorkerId> workers = new TreeSet<>();
  private final TreeMap<Long, Long> unansweredNs = new TreeMap<>(); // heartbeats, by sequence

  private ToAgent.Welcome terms; // null before the first welcome
  private boolean welcomed;
  private Generation generation = Generation.NONE;
  private List<Member> members = List.of();
  private boolean active;
  private long startStep;
  private long step;
  private ToAgent.Persist persist; // null: none is pending

  private long sequence;
  private long beatNs;
  private long reportNs;
  private long leasedNs;
  private long unleasedNs;
  private long registeredNs;
  private long welcomedNs;
  private long revokedNs;
  private long formedNs;
  private int linksLost;
  private int leasesExpired;

  StandInAgent(int index, int ranks, Consumer<ToMaster> master) {
    this.node = new NodeId("node-%05d".formatted(index));
    this.address = "127.1.%d.%d:".formatted(index >> 8, index & 0xFF);
    this.ranks = ranks;
    this.master = master;
  }

  FleetStatus status(int standbyMissing) {
    return new FleetStatus(
        welcomed ? terms.masterIncarnation() : 0,
        active ? generation.number() : 0,
        welcomedNs,
        revokedNs,
        formedNs,
        linksLost,
        leasesExpired,
        standbyMissing,
        unleasedNs);
  }

  void register() {
    registeredNs = System.nanoTime();
    welcomed = false;
    var reports =
        workers.stream()
            .map(it -> new ToMaster.WorkerReport(it, pid(it), true, generation, step, endpoint(it)))
            .toList();
    var name = node.name();
    master.accept(
        new ToMaster.Register(
            node,
            1,
            name,
            ranks,
            generation,
            reports,
            List.of(),
            address + 7401,
            List.of(),
            name,
            address + 7402,
            ranks,
            Map.of(),
            null));
  }

  private static long pid(WorkerId worker) {
    return 100_000 + worker.number();
  }

  private String endpoint(WorkerId worker) {
    return address + (40_000 + worker.number());
  }

  void disconnected() {
    linksLost += welcomed ? 1 : 0;
    welcomed = false;
  }

  void obey(ToAgent command) {
    switch (command) {
      case ToAgent.Lease(var answered, _, _) -> {
        renew(unansweredNs.getOrDefault(answered, leasedNs));
        unansweredNs.headMap(answered, true).clear();
      }
      case ToAgent.Welcome welcome -> welcomed(welcome);
      case ToAgent.Launch(var worker, _) -> {
        workers.add(worker);
        master.accept(
            new ToMaster.WorkerReady(worker, pid(worker), "tokens", false, endpoint(worker)));
      }
      case ToAgent.Form form -> enter(form);
      case ToAgent.Revoke revoke -> revoke(revoke.generation());
      case ToAgent.Kill kill -> lose(kill.worker());
      case ToAgent.CheckStorage(var check, _) ->
          master.accept(new ToMaster.StorageChecked(node, check, "/shared", "one", List.of(), ""));
      case ToAgent.TryNode(var check, _) ->
          master.accept(new ToMaster.NodeTried(node, check, 1_000_000, true, 1_000_000, ""));
      case ToAgent.TryPeers(var check, _) ->
          master.accept(new ToMaster.PeersTried(node, check, List.of()));
      case ToAgent.Knock(var number, _) -> master.accept(new ToMaster.Knocked(node, number, true));
      case ToAgent.ListCheckpoints _ ->
          master.accept(
              new ToMaster.CheckpointsListed(node, List.of(), "", List.of(), List.of(), List.of()));
      case ToAgent.Persist next -> persist = next;
      case ToAgent.CommitCheckpoint(var of, var at, _) ->
          master.accept(new ToMaster.CheckpointCommitted(node, of, at, ""));
      case ToAgent.Rejected(var reason) -> throw new IllegalStateException(reason);
      default -> {} // The other commands have no answer, or do not occur in this job.
    }
  }

  /** A lease counts from when the agent asked for it. */
  private void renew(long askedNs) {
    checkLease(System.nanoTime());
    leasedNs = Math.max(leasedNs, askedNs);
  }

  private void checkLease(long nowNs) {
    if (terms != null) {
      unleasedNs = Math.max(unleasedNs, nowNs - leasedNs);
      if (nowNs - leasedNs > terms.leaseNs()) {
        leasesExpired++;
        leasedNs = nowNs;
      }
    }
  }

  private void welcomed(ToAgent.Welcome welcome) {
    renew(registeredNs);
    terms = welcome;
    welcomed = true;
    welcomedNs = System.nanoTime();
    beatNs = welcomedNs;
    reportNs = reportNs == 0 ? welcomedNs : reportNs;
    master.accept(new ToMaster.StorageUnchecked(node));
    if (!members.isEmpty()) {
      reportGpus();
    }
    if (active && step > startStep) {
      reportMilestones();
    }
  }

  private void enter(ToAgent.Form form) {
    if (generation.isBefore(form.group().generation())) {
      formedNs = System.nanoTime();
      final var former = members;
      generation = form.group().generation();
      members = form.group().on(node);
      startStep = form.startStep();
      step = startStep;
      active = true;
      persist = null;
      if (!members.equals(former)) {
        reportGpus();
      }
    }
  }

  private void revoke(Generation ended) {
    if (active && ended.equals(generation)) {
      revokedNs = System.nanoTime();
      active = false;
    }
    var survivors = workers.stream().map(it -> new ToMaster.Survivor(it, step)).toList();
    master.accept(new ToMaster.Revoked(node, ended, survivors));
  }

  /** Reports that one of the ranks was killed. */
  void loseRank() {
    lose(members.getLast().worker());
  }

  private void lose(WorkerId worker) {
    if (workers.remove(worker)) {
      master.accept(new ToMaster.WorkerExited(worker, generation, Exit.signal(9), step, 0, ""));
      revoke(generation);
    }
  }

  /** Commits a step if the node is in that generation. */
  void step(long ofGeneration) {
    if (!active || generation.number() != ofGeneration) {
      return;
    }
    if (++step == startStep + 1 && welcomed) {
      reportMilestones();
    }
    if (persist != null && step >= persist.step() && welcomed) {
      master.accept(
          new ToMaster.ShardsWritten(
              node, generation, persist.step(), ToAgent.Medium.STORAGE, "", false));
      persist = null;
    }
  }

  private void reportMilestones() {
    for (var milestone : Milestone.values()) {
      long at = milestone == Milestone.STEPPED ? startStep + 1 : startStep;
      master.accept(new ToMaster.Reached(node, generation, milestone, at));
    }
  }

  private void reportGpus() {
    var gpus =
        IntStream.range(0, members.size())
            .mapToObj(gpu ->
                new ToMaster.AssignedGpu(members.get(gpu).worker(), gpu, "GPU-" + node + gpu))
            .toList();
    master.accept(new ToMaster.GpusAssigned(node, gpus));
  }

  /** Sends the heartbeat and the figures if they are due, and returns whether it has sent any. */
  boolean tick(long nowNs) {
    checkLease(nowNs);
    if (!welcomed || nowNs < beatNs) {
      return false;
    }
    beatNs = nowNs + terms.beatNs();
    long at = members.isEmpty() ? -1 : step;
    var digest = new ToMaster.NodeDigest(node, 1, ++sequence, generation, at, at, 2.5, 1e6);
    unansweredNs.put(sequence, nowNs);
    master.accept(new ToMaster.Beat(List.of(digest)));
    if (nowNs >= reportNs) {
      reportNs = nowNs + REPORT_NS;
      reportFigures();
    }
    return true;
  }

  private void reportFigures() {
    master.accept(
        new ToMaster.HostFigures(
            node,
            System.currentTimeMillis(),
            2048 * GIB,
            1024 * GIB,
            workers.stream().map(it -> new ToMaster.WorkerMemory(it, 16 * GIB)).toList(),
            IntStream.range(0, ranks)
                .mapToObj(
                    gpu -> new ToMaster.Gpu(gpu, "NVIDIA H100", 0.9, 60, 80 * GIB, 70 * GIB, 0, 0))
                .toList()));
    if (active && step > startStep) {
      var spentNs = Collections.nCopies(Activity.values().length, 1_234_567_891L);
      var times = members.stream().map(it -> new ToMaster.RankTime(it.rank(), 7, spentNs)).toList();
      master.accept(new ToMaster.StepTimes(node, generation, times, TrainingTime.NONE));
    }
  }
}
