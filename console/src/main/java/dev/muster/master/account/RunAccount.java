package dev.muster.master.account;

import dev.muster.protocol.core.Observation;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.GroupStepped;
import dev.muster.protocol.run.JobDetail.Doing;
import dev.muster.protocol.run.Recovery;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.run.Sample;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The account and the history of a run, from its master's reports: lines of {@code events.jsonl}
 * and {@code history.jsonl} in the order of time. Gaps in the lines are filled from later reports
 * (the phases of a recovery), or with the mean (half a step, where the time of the last commit is
 * unknown). Not thread-safe.
 */
public final class RunAccount {
  private static final long MS = 1_000_000L;

  /** A running master writes lines more often than this. */
  private static final long SILENCE_NS = 120_000 * MS;

  private final Ledger ledger = new Ledger();
  private final History history = new History();
  private final Map<String, HostSlots> hosts = new HashMap<>();
  private final List<String> names = new ArrayList<>();
  private final Map<String, Worker> workers = new HashMap<>();
  private final Map<String, String> losses = new HashMap<>(); // by worker, until it is charged
  private final GroupTime groups = new GroupTime(ledger, history);
  private long beginEpochMillis = -1;
  private long nowNs;
  private long generation;
  private boolean over;
  private double overheadShare; // as the current master has measured it
  private BigInteger measuredNs; // the time of all ranks behind that share; null: not reported
  private BigInteger earlierStepsNs = BigInteger.ZERO; // under earlier masters
  private BigInteger earlierOverheadNs = BigInteger.ZERO;

  private record Worker(HostSlots host, long condition) {}

  /** Returns when the run's first line was written; -1 before that line. */
  public long beginEpochMillis() {
    return beginEpochMillis;
  }

  /** Returns the time from the first line to the last. */
  public long elapsedNs() {
    return nowNs;
  }

  /** Names of nodes, by the numbers that the history gives them. */
  public List<String> nodes() {
    return List.copyOf(names);
  }

  /** Returns the account up to the last line. */
  public Account account() {
    var booked = groups.withGap(ledger.account(nowNs), nowNs);
    return booked.withProductiveAs(TimeClass.OVERHEAD, overheadIn(booked.of(TimeClass.PRODUCTIVE)));
  }

  /**
   * Only steps that were kept have overhead: redone steps are lost as a whole. The share applies to
   * no more time than it was measured in, because the first seconds have one-time costs.
   */
  private BigInteger overheadIn(BigInteger stepsNs) {
    var sinceNs = stepsNs.subtract(earlierStepsNs);
    var recentNs = new BigDecimal(measuredNs == null ? sinceNs : sinceNs.min(measuredNs));
    var ns = recentNs.multiply(BigDecimal.valueOf(overheadShare)).toBigInteger();
    return earlierOverheadNs.add(ns).min(stepsNs).max(BigInteger.ZERO);
  }

  /** Returns the {@link #account} without the slots that have no GPU. */
  public Account ofGpus() {
    return account()
        .withoutUngrouped(
            hosts.values().stream()
                .map(host -> BigInteger.valueOf(host.surplusNs(nowNs)))
                .reduce(BigInteger.ZERO, BigInteger::add));
  }

  /** Returns the productive share of the GPUs' time; NaN at first. */
  public double goodput() {
    var account = ofGpus();
    return account.of(TimeClass.PRODUCTIVE).doubleValue() / account.allocated().doubleValue();
  }

  /** Returns the history up to the last line. */
  public History history() {
    return history.until(groups.gap(nowNs));
  }

  private void at(long epochMillis) {
    if (beginEpochMillis < 0) {
      beginEpochMillis = epochMillis;
    }
    nowNs = Math.max(nowNs, (epochMillis - beginEpochMillis) * MS); // clocks may be set back
  }

  /** Advances the time without a line. */
  public void until(long epochMillis) {
    at(epochMillis);
  }

  /** Takes a line of {@code history.jsonl}. */
  public void sample(Sample sample) {
    at(sample.atEpochMillis());
    sample.ready().forEach(this::ready);
    if (sample.overhead() > 0) {
      overheadShare = sample.overhead();
      double ns = sample.measuredSeconds() * 1e9 * groups.largest();
      measuredNs = ns > 0 ? BigDecimal.valueOf(ns).toBigInteger() : null;
    }
    if (sample.generation() == generation) {
      long steppedNs = (sample.steppedEpochMillis() - beginEpochMillis) * MS;
      groups.sampled(sample.step(), steppedNs, sample.waitsForStep(), nowNs);
    }
    if (sample.state() == RunState.DRAINING) {
      over();
    }
  }

  /** Takes a line of {@code events.jsonl}. */
  public void event(Event event) {
    long beforeNs = nowNs;
    at(event.atEpochMillis());
    switch (event.topic()) {
      case "master.resumed" -> masterReplaced(beforeNs);
      case Event.RESUMED, "job.reopened" -> resumed(beforeNs);
      case "job.paused", "job.unpaused" -> observe(event);
      case "worker.finished" -> groups.exited(event.number("step", 0), true, nowNs);
      case GroupStepped.TOPIC -> groups.stepped(event.number("step", 0), nowNs);
      case "node.registered" -> registered(event);
      case "node.draining" -> host(event.field("node")).leaves = true;
      case "node.left" -> {
        host(event.field("node")).leaves = true;
        lost(host(event.field("node")), event.text());
      }
      case "node.lost" -> lost(host(event.field("node")), event.text());
      case "worker.launched" -> launched(event.field("worker"), host(event.field("node")));
      case "worker.exited", "worker.hung", "worker.late" -> gone(event);
      case "worker.retired" -> retired(event.field("worker"));
      case "failure.charged" -> charged(event.field("worker"), event.text());
      case "generation.formed" -> formed(event);
      case "generation.revoked" -> {
        stop();
        observe(event);
      }
      case "recovery.done" -> groups.recovered(event);
      case "job.ending" -> over();
      case "job.detail" -> doing(event);
      default -> {} // says nothing of where time goes
    }
  }

  private void observe(Event event) {
    var observation = new Observation(event.topic(), event.text(), event.fields());
    ledger.noted(nowNs, observation);
    history.heard(nowNs, observation);
  }

  // ---- nodes

  private HostSlots host(String name) {
    var host = hosts.get(name);
    if (host == null) {
      host = new HostSlots(names.size());
      names.add(name);
      hosts.put(name, host);
      history.joined();
    }
    return host;
  }

  private void registered(Event event) {
    var host = host(event.field("node"));
    if (event.number("workers", 0) == 0) {
      endAll(host); // the node's workers are gone
    }
    up(host);
    host.leaves = false;
    resize(host, Math.max((int) event.number("slots", 0), host.workers));
  }

  private void up(HostSlots host) {
    if (host.down) {
      ledger.up(nowNs, host.slots());
      history.hostUp(nowNs, host.index);
      host.down = false;
    }
  }

  private void resize(HostSlots host, int slots) {
    ledger.allocate(nowNs, slots - host.slots());
    host.resize(slots, nowNs);
  }

  private void lost(HostSlots host, String text) {
    if (host.down) {
      return;
    }
    endAll(host);
    if (host.leaves) {
      resize(host, 0); // the node was drained: its slots are no longer charged
      return;
    }
    if (!over) {
      history.struck(nowNs, List.of(host.index), text);
    }
    ledger.down(nowNs, host.slots());
    history.hostDown(nowNs, host.index);
    host.down = true;
  }

  private void endAll(HostSlots host) {
    workers.entrySet().stream()
        .filter(worker -> worker.getValue().host() == host)
        .map(Map.Entry::getKey)
        .toList()
        .forEach(this::end);
  }

  // ---- workers

  private void launched(String worker, HostSlots host) {
    if (workers.containsKey(worker)) {
      return;
    }
    up(host); // New masters may adopt a group with a member on a host that was lost.
    host.workers++;
    if (host.workers > host.slots()) {
      resize(host, host.workers); // more workers than the node has registered slots
    }
    ledger.launched(nowNs, host.index);
    workers.put(worker, new Worker(host, FleetListener.STARTING));
  }

  private void ready(String name) {
    var worker = workers.get(name);
    if (worker == null || worker.condition() == generation) {
      return;
    }
    if (worker.condition() > FleetListener.SPARE) { // left out of the newest group
      ledger.ended(nowNs, worker.host().index, worker.condition(), false);
      ledger.launched(nowNs, worker.host().index);
      ledger.ready(nowNs, worker.host().index);
    } else if (worker.condition() == FleetListener.STARTING) {
      ledger.ready(nowNs, worker.host().index);
    }
    change(name, new Worker(worker.host(), FleetListener.SPARE));
  }

  private void enter(String name) {
    if (!workers.containsKey(name)) {
      launched(name, host(name.contains("/") ? name.substring(0, name.lastIndexOf('/')) : name));
    }
    var worker = workers.get(name);
    if (worker.condition() == FleetListener.STARTING) {
      ledger.ready(nowNs, worker.host().index);
    }
    long from = Math.max(FleetListener.SPARE, worker.condition());
    ledger.entered(nowNs, worker.host().index, 1, from, generation, false, false);
    change(name, new Worker(worker.host(), generation));
  }

  private void change(String name, Worker worker) {
    count(workers.put(name, worker), -1);
    count(worker, 1);
  }

  private void count(Worker worker, int change) {
    worker.host().addMembers(worker.condition() > FleetListener.SPARE ? change : 0);
  }

  private void gone(Event event) {
    var name = event.field("worker");
    var worker = workers.get(name);
    if (worker == null) {
      return;
    }
    if (worker.condition() == generation) {
      groups.exited(event.number("step", 0), false, nowNs);
    }
    losses.put(name, event.text());
    end(name);
  }

  private void retired(String name) {
    if (workers.containsKey(name)) {
      end(name);
    }
  }

  private void end(String name) {
    var worker = workers.remove(name);
    count(worker, -1);
    if (worker.condition() == generation) {
      stop();
    }
    worker.host().workers--;
    ledger.ended(nowNs, worker.host().index, worker.condition(), false);
  }

  /** Records a failure that the master has charged, as opposed to a consequence of one. */
  private void charged(String worker, String text) {
    int slash = worker.lastIndexOf('/');
    var host = slash < 0 ? null : hosts.get(worker.substring(0, slash));
    if (host != null && host.leaves) {
      return; // the node was asked to leave
    }
    var loss = losses.get(worker);
    losses.clear();
    history.struck(
        nowNs, host == null ? List.of() : List.of(host.index), loss == null ? text : loss);
  }

  // ---- the job

  private void masterReplaced(long beforeNs) {
    if (nowNs - beforeNs > SILENCE_NS) {
      skipSince(beforeNs, () -> {});
    }
    var stepsNs = ledger.account(nowNs).of(TimeClass.PRODUCTIVE);
    earlierOverheadNs = overheadIn(stepsNs);
    earlierStepsNs = stepsNs;
    overheadShare = 0;
  }

  /** The run's nodes have gone with its former command, and others may come. */
  private void resumed(long beforeNs) {
    skipSince(beforeNs, () -> hosts.values().forEach(this::release));
    over = false;
    ledger.reopened(nowNs);
    history.skip(nowNs, nowNs);
    observe(new Event(0, Event.RESUMED, "", Map.of()));
    masterReplaced(nowNs);
  }

  private void release(HostSlots host) {
    up(host);
    resize(host, 0);
    host.forgetRanks(nowNs);
  }

  /** Ends all workers at that moment, and leaves out the time since. */
  private void skipSince(long beforeNs, Runnable atThatMoment) {
    final long laterNs = nowNs;
    nowNs = beforeNs;
    List.copyOf(workers.keySet()).forEach(this::end);
    atThatMoment.run();
    ledger.advance(nowNs);
    nowNs = laterNs;
    ledger.skipTo(nowNs);
    hosts.values().forEach(host -> host.skip(beforeNs, laterNs));
    history.skip(beforeNs, laterNs);
  }

  private void formed(Event event) {
    stop();
    if (over) { // a failure after the last step, or the record has no event of the new start
      over = false;
      ledger.reopened(nowNs);
      history.skip(nowNs, nowNs);
    }
    generation = event.number("generation", 0);
    var start = GroupFormed.in(event).filter(group -> group.lostSteps() != Recovery.UNKNOWN);
    groups.formed(generation, start.stream().mapToLong(GroupFormed::startStep).findAny(), nowNs);
    var members =
        event.fields().get("members") instanceof List<?> list
            ? list.stream().map(String::valueOf).toList()
            : List.<String>of();
    ledger.opened(nowNs, generation, members.size());
    history.opened(nowNs, generation, members.size());
    members.forEach(this::enter);
    observe(event);
  }

  private void doing(Event event) {
    if (Doing.TRAINING.in(event)) {
      train();
    } else if (Doing.FINISHING.in(event)) {
      over();
    } else {
      observe(event);
    }
  }

  private void train() {
    int members = (int) workers.values().stream().filter(w -> w.condition() == generation).count();
    if (ledger.members() == 0 && members > 0 && generation > 0 && !over) {
      groups.trains(members, nowNs);
    }
  }

  private void stop() {
    groups.stop(over, nowNs);
  }

  /** Marks the end of training. */
  private void over() {
    if (!over) {
      over = true;
      stop();
      ledger.finished(nowNs, null);
      history.over(nowNs);
    }
  }
}
