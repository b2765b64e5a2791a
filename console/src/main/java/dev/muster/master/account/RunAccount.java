package dev.muster.master.account;

import dev.muster.protocol.core.Observation;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.JobDetail.Doing;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.run.Sample;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The account and the history of a run, from what its master has told: lines of {@code
 * events.jsonl} and {@code history.jsonl} in the order of time. What they leave open is filled in
 * with what is known later (the phases of a recovery), or with the mean (half a step, where the
 * time of the last commit is unknown). One thread.
 */
public final class RunAccount {
  private static final long MS = 1_000_000L;

  /** With a master there are lines more often than this. */
  private static final long SILENCE_NS = 120_000 * MS;

  private final Ledger ledger = new Ledger();
  private final History history = new History();
  private final Map<String, Host> hosts = new HashMap<>();
  private final List<String> names = new ArrayList<>();
  private final Map<String, Worker> workers = new HashMap<>();
  private final Map<String, String> losses = new HashMap<>(); // of workers, until they are charged
  private final Training training = new Training();
  private long beginEpochMillis = -1;
  private long nowNs;
  private long generation;
  private boolean commands; // the job runs plain commands, which report no steps
  private long startStep;
  private long formedNs;
  private boolean over;
  private double overheadShare; // as the current master has measured it
  private BigInteger earlierStepsNs = BigInteger.ZERO; // under earlier masters
  private BigInteger earlierOverheadNs = BigInteger.ZERO;

  private static final class Host {
    final int index;
    int slots;
    int workers;
    int spares;
    int members;
    boolean down;
    boolean leaves;

    Host(int index) {
      this.index = index;
    }

    /** A spare beside ranks waits for one of their GPUs. Without ranks, the node stands idle. */
    int sparesWithoutGpu() {
      return members > 0 ? spares : 0;
    }
  }

  private record Worker(Host host, long condition) {}

  /** The group that trains, or trained last. */
  private static final class Training {
    long sinceNs;
    long startStep;
    long step; // newest known
    long steppedNs; // when it was committed
    long members;
    long stoppedNs;
    long inFlightNs; // on the step that did not commit

    /**
     * Records that a newer step was committed by {@code byNs}, at an unknown time. Assumes the pace
     * of the earlier steps, but a commit at least half a step ago.
     */
    void committed(long newer, long byNs) {
      if (newer <= step) {
        return;
      }
      long known = step - startStep;
      long latestNs = byNs - (byNs - sinceNs) / (2 * (newer - startStep) + 1);
      double paceNs = known > 0 ? (double) (steppedNs - sinceNs) / known : Double.MAX_VALUE;
      steppedNs = (long) Math.clamp(steppedNs + paceNs * (newer - step), sinceNs, latestNs);
      step = newer;
    }
  }

  /** When its first line was written; -1 before it. */
  public long beginEpochMillis() {
    return beginEpochMillis;
  }

  /** From the first line to the last. */
  public long elapsedNs() {
    return nowNs;
  }

  /** Names of nodes, by the numbers that the history gives them. */
  public List<String> nodes() {
    return List.copyOf(names);
  }

  /** Until the last line. */
  public Account account() {
    var booked = ledger.account(nowNs);
    return booked.withOverhead(overheadIn(booked.of(TimeClass.PRODUCTIVE)));
  }

  /** Only steps that were kept have overhead: the others are lost as a whole. */
  private BigInteger overheadIn(BigInteger stepsNs) {
    var recentNs = new BigDecimal(stepsNs.subtract(earlierStepsNs));
    var ns = recentNs.multiply(BigDecimal.valueOf(overheadShare)).toBigInteger();
    return earlierOverheadNs.add(ns).min(stepsNs).max(BigInteger.ZERO);
  }

  /** Returns the productive share of the time, without spares that have no GPU; NaN at first. */
  public double goodput() {
    var account = account();
    var paidNs = account.allocated().subtract(ledger.standbyWithoutGpu());
    return account.of(TimeClass.PRODUCTIVE).doubleValue() / paidNs.doubleValue();
  }

  /** Until the last line. */
  public History history() {
    return history.until(nowNs);
  }

  private void at(long epochMillis) {
    if (beginEpochMillis < 0) {
      beginEpochMillis = epochMillis;
    }
    nowNs = Math.max(nowNs, (epochMillis - beginEpochMillis) * MS); // clocks are set back
  }

  /** Time passes and nothing else. */
  public void until(long epochMillis) {
    at(epochMillis);
  }

  /** A line of {@code history.jsonl}. */
  public void sample(Sample sample) {
    at(sample.atEpochMillis());
    sample.ready().forEach(this::ready);
    if (sample.overhead() > 0) {
      overheadShare = sample.overhead();
    }
    if (sample.step() > training.step && sample.generation() == generation) {
      training.step = sample.step();
      training.steppedNs = (sample.steppedEpochMillis() - beginEpochMillis) * MS;
    }
    if (sample.state() == RunState.DRAINING) {
      over();
    }
  }

  /** A line of {@code events.jsonl}. */
  public void event(Event event) {
    long beforeNs = nowNs;
    at(event.atEpochMillis());
    var fields = event.fields();
    switch (event.topic()) {
      case "master.resumed", "job.reopened" -> resumed(event, beforeNs);
      case "node.registered" -> registered(text(fields, "node"), fields);
      case "node.draining" -> host(text(fields, "node")).leaves = true;
      case "node.left" -> {
        host(text(fields, "node")).leaves = true;
        lost(host(text(fields, "node")), event.text());
      }
      case "node.lost" -> lost(host(text(fields, "node")), event.text());
      case "worker.launched" -> launched(text(fields, "worker"), host(text(fields, "node")));
      case "worker.exited", "worker.hung", "worker.late" -> gone(event);
      case "worker.retired" -> retired(text(fields, "worker"));
      case "failure.charged" -> charged(text(fields, "worker"), event.text());
      case "generation.formed" -> formed(event);
      case "generation.revoked" -> {
        stop();
        heard(event);
      }
      case "recovery.done" -> recovered(fields);
      case "job.ending" -> over();
      case "job.detail" -> doing(event);
      default -> {} // says nothing of where time goes
    }
  }

  private void heard(Event event) {
    var observation = new Observation(event.topic(), event.text(), event.fields());
    ledger.noted(nowNs, observation);
    history.heard(nowNs, observation);
  }

  // ---- nodes

  private Host host(String name) {
    var host = hosts.get(name);
    if (host == null) {
      host = new Host(names.size());
      names.add(name);
      hosts.put(name, host);
      history.joined();
    }
    return host;
  }

  private void registered(String name, Map<String, Object> fields) {
    var host = host(name);
    if (number(fields, "workers") == 0) {
      endAll(host); // it has none any more
    }
    if (host.down) {
      ledger.up(nowNs, host.slots);
      history.hostUp(nowNs, host.index);
      host.down = false;
    }
    host.leaves = false;
    resize(host, Math.max((int) number(fields, "slots"), host.workers));
  }

  private void resize(Host host, int slots) {
    ledger.allocate(nowNs, slots - host.slots);
    host.slots = slots;
  }

  private void lost(Host host, String text) {
    if (host.down) {
      return;
    }
    endAll(host);
    if (host.leaves) {
      resize(host, 0); // it left in order: its slots are no longer charged
      return;
    }
    if (!over) {
      history.struck(nowNs, List.of(host.index), text);
    }
    ledger.down(nowNs, host.slots);
    history.hostDown(nowNs, host.index);
    host.down = true;
  }

  private void endAll(Host host) {
    workers.entrySet().stream()
        .filter(worker -> worker.getValue().host() == host)
        .map(Map.Entry::getKey)
        .toList()
        .forEach(this::end);
  }

  // ---- workers

  private void launched(String worker, Host host) {
    if (workers.containsKey(worker)) {
      return;
    }
    host.workers++;
    if (host.workers > host.slots) {
      resize(host, host.workers); // one more than it has said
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
    var host = worker.host();
    int before = host.sparesWithoutGpu();
    host.spares += worker.condition() == FleetListener.SPARE ? change : 0;
    host.members += worker.condition() > FleetListener.SPARE ? change : 0;
    ledger.addSparesWithoutGpu(nowNs, host.sparesWithoutGpu() - before);
  }

  private void gone(Event event) {
    var name = text(event.fields(), "worker");
    var worker = workers.get(name);
    if (worker == null) {
      return;
    }
    if (worker.condition() == generation) {
      if (ledger.members() > 0) {
        training.committed(number(event.fields(), "step"), nowNs);
      }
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

  /** A failure, and not what followed from one. */
  private void charged(String worker, String text) {
    int slash = worker.lastIndexOf('/');
    var host = slash < 0 ? null : hosts.get(worker.substring(0, slash));
    if (host != null && host.leaves) {
      return; // it was asked to go
    }
    var loss = losses.get(worker);
    losses.clear();
    history.struck(
        nowNs, host == null ? List.of() : List.of(host.index), loss == null ? text : loss);
  }

  // ---- the job

  private void resumed(Event event, long beforeNs) {
    if (nowNs - beforeNs > SILENCE_NS) {
      final long laterNs = nowNs;
      nowNs = beforeNs;
      List.copyOf(workers.keySet()).forEach(this::end);
      ledger.account(nowNs);
      nowNs = laterNs;
      ledger.skipTo(nowNs);
      if (!over) {
        history.skipTo(nowNs);
      }
    }
    var stepsNs = ledger.account(nowNs).of(TimeClass.PRODUCTIVE);
    earlierOverheadNs = overheadIn(stepsNs);
    earlierStepsNs = stepsNs;
    if (over && event.topic().equals("job.reopened")) {
      over = false;
      ledger.reopened(nowNs);
      history.reopened(nowNs);
    }
  }

  private void formed(Event event) {
    stop();
    generation = number(event.fields(), "generation");
    var group = GroupFormed.in(event);
    group.ifPresent(next -> correct(next.startStep() + next.lostSteps()));
    commands = group.isEmpty();
    startStep = commands ? generation : group.get().startStep();
    formedNs = nowNs;
    var members =
        event.fields().get("members") instanceof List<?> list
            ? list.stream().map(String::valueOf).toList()
            : List.<String>of();
    ledger.opened(nowNs, generation, members.size());
    history.opened(nowNs, generation, members.size());
    members.forEach(this::enter);
    heard(event);
  }

  /** The group that trained last had committed this step: maybe more than was known then. */
  private void correct(long committed) {
    if (training.inFlightNs > 0 && committed > training.step) {
      training.committed(committed, training.stoppedNs);
      long lessNs = Math.max(0, training.inFlightNs - (training.stoppedNs - training.steppedNs));
      ledger.reclassify(TimeClass.REDONE, TimeClass.PRODUCTIVE, training.members, lessNs);
      training.inFlightNs -= lessNs;
    }
  }

  private void doing(Event event) {
    if (Doing.TRAINING.in(event)) {
      train();
    } else if (Doing.FINISHING.in(event)) {
      over();
    } else {
      heard(event);
    }
  }

  private void train() {
    int members = (int) workers.values().stream().filter(w -> w.condition() == generation).count();
    if (ledger.members() > 0 || members == 0 || generation == 0 || over) {
      return;
    }
    ledger.opened(nowNs, generation, members); // none has ended since, or another group is formed
    ledger.trains(nowNs, generation, startStep);
    history.trains(nowNs, generation, startStep);
    training.sinceNs = nowNs;
    training.members = ledger.members();
    training.startStep = startStep;
    training.step = startStep;
    training.steppedNs = nowNs;
  }

  /** Whatever trains does not any more. */
  private void stop() {
    if (ledger.members() == 0) {
      return;
    }
    long trainedNs = nowNs - training.sinceNs;
    boolean whole = over || commands; // no step was cut short
    long steps = Math.max(whole ? 1 : 0, commands ? 0 : training.step - startStep);
    training.stoppedNs = nowNs;
    training.inFlightNs =
        whole ? 0 : steps == 0 ? trainedNs : Math.clamp(nowNs - training.steppedNs, 0, trainedNs);
    long stepNs = steps == 0 ? 0 : (trainedNs - training.inFlightNs) / steps;
    var trained =
        new FleetListener.Trained(startStep, startStep + steps, stepNs, trainedNs, trainedNs, 0);
    ledger.stopped(nowNs, generation, trained);
    history.stopped(nowNs, generation, trained);
    ledger.revoked(nowNs, 0, generation); // who tells it knows it
    history.revoked(nowNs, 0, generation);
  }

  /** The group trains, and its master tells what came before. */
  private void recovered(Map<String, Object> fields) {
    long detectNs = Math.min(ns(fields, "detectMs"), training.inFlightNs);
    ledger.reclassify(TimeClass.REDONE, TimeClass.DETECT, training.members, detectNs);
    training.inFlightNs = 0;
    long members = ledger.members();
    if (members == 0 || training.sinceNs < formedNs) {
      return;
    }
    long joinsNs = training.sinceNs - formedNs;
    long firstStepNs = Math.min(ns(fields, "firstStepMs"), joinsNs);
    long stateNs = Math.min(ns(fields, "stateMs"), joinsNs - firstStepNs);
    ledger.reclassify(TimeClass.REGROUP, TimeClass.RESTORE, members, stateNs);
    ledger.reclassify(TimeClass.REGROUP, TimeClass.PRODUCTIVE, members, firstStepNs);
    training.sinceNs -= firstStepNs;
    history.began(training.sinceNs - stateNs, training.sinceNs);
  }

  /** What comes is no training. */
  private void over() {
    if (!over) {
      over = true;
      stop();
      ledger.finished(nowNs, null);
      history.over(nowNs);
    }
  }

  private static String text(Map<String, Object> fields, String name) {
    return String.valueOf(fields.getOrDefault(name, ""));
  }

  private static long number(Map<String, Object> fields, String name) {
    return fields.get(name) instanceof Number number ? number.longValue() : 0;
  }

  private static long ns(Map<String, Object> fields, String name) {
    return fields.get(name) instanceof Number ms && Double.isFinite(ms.doubleValue())
        ? Math.max(0, (long) (ms.doubleValue() * MS))
        : 0;
  }
}
