package dev.muster.master.job.resume;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.checkpoint.CheckpointLedger.Choice;
import dev.muster.master.checkpoint.CheckpointLedger.Point;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.saving.FetchPlan;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.local.RestoreProblem;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToAgent.Medium;
import dev.muster.protocol.message.ToAgent.StateChosen;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.Holdings;
import dev.muster.protocol.message.ToMaster.StatesHeld;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Names the saved state that the ranks of a script read, once all their nodes have reported their
 * saved states. Ranks that cannot read that state report again, and get the next state.
 *
 * <p>A node repeats its newest report to each master, with the answer if it has one. So a master
 * that has lost the answer gives all other nodes the same answer.
 */
public final class StateSearch {
  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final CheckpointLedger ledger;
  private final StateChoice choice;
  private final SortedMap<NodeId, StatesHeld> reports = new TreeMap<>(); // until they are answered
  private final SortedMap<NodeId, ToAgent.Fetch> fetches = new TreeMap<>(); // for the answer
  private final SortedMap<NodeId, ToAgent.Fetch> prefetched = new TreeMap<>();
  private Generation generation = Generation.NONE;
  private int number; // of the newest question of that generation
  private StateChosen answer; // to the newest question; null: reports are missing
  private boolean isSharded = true;
  private String storageProblem = "";

  /** Creates the search for the groups of one job. */
  public StateSearch(
      JobView job, Fleet fleet, AgentCommands orders, CheckpointLedger ledger, StateChoice choice) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.ledger = ledger;
    this.choice = choice;
  }

  /** Has the nodes fetch the state that their ranks are likely to get, while those ranks start. */
  public void prefetch(Effects<JobEvent> fx) {
    if (job.isNewest(generation)) {
      return;
    }
    ledger.inferStarts();
    var wanted = new TreeMap<>(choice.next(this::isEnough).map(this::fetchesOf).orElse(Map.of()));
    wanted.entrySet().removeIf(each -> each.getValue().equals(prefetched.get(each.getKey())));
    wanted.forEach((node, fetch) -> orders.send(node, fetch, fx));
    prefetched.putAll(wanted);
    noteFetches(wanted, fx);
  }

  /** All ranks of a node wait for a state. */
  public void held(StatesHeld report, Effects<JobEvent> fx) {
    if (!job.isNewest(report.generation()) || !job.group().spans(report.node())) {
      return;
    }
    if (!generation.equals(report.generation()) || number < report.number()) {
      generation = report.generation();
      number = report.number();
      answer = null;
      reports.clear();
    }
    if (report.number() == number && answer != null) {
      send(report.node(), fx);
    } else if (report.number() == number) {
      reports.put(report.node(), report);
      if (reports.size() == job.group().nodes().size()) {
        decide(fx);
        job.group().nodes().forEach(node -> send(node, fx));
      }
    }
  }

  private void send(NodeId node, Effects<JobEvent> fx) {
    orders.send(node, answer.after(fetches.get(node)), fx);
  }

  private void decide(Effects<JobEvent> fx) {
    isSharded = reports.firstEntry().getValue().sharded();
    var answered = reports.values().stream().filter(StatesHeld::isAnswered).findFirst();
    if (answered.isEmpty()) {
      learn();
      countFailures(fx);
    }
    var chosen =
        answered.isEmpty() ? choice.next(this::isEnough) : stateOf(answered.get().previous());
    choice.loads(chosen.orElse(null));
    fetches.clear();
    chosen.map(this::fetchesOf).ifPresent(fetches::putAll);
    answer = answered.map(StatesHeld::previous).orElseGet(() -> answerOf(chosen));
    noteFetches(fetches, fx);
    reports.clear();
    prefetched.clear();
  }

  /** A script may store checkpoints by itself, and a user may delete some. */
  private void learn() {
    var listed = new TreeSet<Point>();
    storageProblem = "";
    for (var report : reports.values()) {
      Holdings held = report.holdings();
      ledger.registered(report.node(), held.snapshots());
      held.stored().forEach(stored -> listed.add(pointOf(stored)));
      held.damagedSteps().forEach(choice::damaged);
      storageProblem = storageProblem.isEmpty() ? held.storageProblem() : storageProblem;
    }
    if (storageProblem.isEmpty() && !listed.isEmpty()) { // an absent mount is an empty folder
      choice.storedBefore().stream().filter(point -> !listed.contains(point)).forEach(ledger::gone);
    }
    listed.forEach(ledger::stored);
    ledger.inferStarts();
  }

  private static Point pointOf(ToMaster.Stored stored) {
    return new Point(stored.step(), stored.generation());
  }

  /** All nodes share the storage, so its failure counts once. */
  private void countFailures(Effects<JobEvent> fx) {
    var failed = reports.values().stream().filter(each -> !each.problem().isEmpty()).toList();
    var state = failed.stream().findFirst().flatMap(first -> stateOf(first.previous()));
    if (state.isEmpty()) {
      return;
    }
    var saved = state.get();
    var counted = saved.from() == Medium.STORAGE ? failed.subList(0, 1) : failed;
    var unread = new TreeSet<NodeId>();
    for (var report : counted) {
      if (unread.add(report.unread())) {
        choice.failed(saved, report.unread(), report.problem());
      }
    }
    fx.note(
        "restore.failed",
        "node %s cannot read step %d from %s: %s"
            .formatted(
                failed.getFirst().node(),
                saved.point().step(),
                saved.from().name().toLowerCase(Locale.ROOT),
                RestoreProblem.untagged(failed.getFirst().problem())));
  }

  private static Optional<Choice> stateOf(StateChosen chosen) {
    return Optional.ofNullable(chosen)
        .map(StateChosen::state)
        .map(at -> new Choice(at.from(), new Point(chosen.step(), at.generation()), List.of()));
  }

  private StateChosen answerOf(Optional<Choice> chosen) {
    if (chosen.isEmpty()) {
      return new StateChosen(generation, number, null, choice.newestFailedStep(), 0, false, null);
    }
    var point = chosen.get().point();
    boolean inMemory = chosen.get().from() == Medium.MEMORY;
    return new StateChosen(
        generation,
        number,
        new ToAgent.Restore(chosen.get().from(), point.generation()),
        point.step(),
        inMemory ? plan(ledger.holders(point)).source() : readerOf(point),
        inMemory && fetches.isEmpty() && !ledger.stored().contains(point),
        null);
  }

  /** Nodes may have separate folders. */
  private int readerOf(Point point) {
    return reports.values().stream()
        .filter(
            report -> report.holdings().stored().stream().anyMatch(s -> pointOf(s).equals(point)))
        .mapToInt(report -> job.group().on(report.node()).getFirst().rank())
        .findFirst()
        .orElse(0);
  }

  private boolean isEnough(SortedMap<NodeId, List<ToMaster.Snapshot>> holders) {
    return !holders.isEmpty() && plan(holders).possible();
  }

  private FetchPlan plan(SortedMap<NodeId, List<ToMaster.Snapshot>> holders) {
    return new FetchPlan(fleet, isSharded, job.group(), holders);
  }

  private Map<NodeId, ToAgent.Fetch> fetchesOf(Choice chosen) {
    var holders = ledger.holders(chosen.point());
    return chosen.from() == Medium.MEMORY && isEnough(holders)
        ? plan(holders).fetches(chosen.point())
        : Map.of();
  }

  private void noteFetches(SortedMap<NodeId, ToAgent.Fetch> ordered, Effects<JobEvent> fx) {
    if (!ordered.isEmpty()) {
      fx.note(
          "copies.fetched",
          "generation %s fetches the snapshot of step %d from other nodes: shards=%d"
              .formatted(
                  job.group().generation(),
                  ordered.firstEntry().getValue().step(),
                  ordered.values().stream().mapToInt(fetch -> fetch.wanted().size()).sum()));
    }
  }

  /** Returns whether a saved state exists for the newest group, beyond any that have failed. */
  boolean hasState() {
    return ledger.newest(this::isEnough).isPresent();
  }

  /** Returns the step of a snapshot that is the newest saved state of all, or 0. */
  long newestInMemory() {
    return ledger
        .newest(this::isEnough)
        .filter(newest -> newest.from() == Medium.MEMORY)
        .map(newest -> newest.point().step())
        .orElse(0L);
  }

  /** Returns why the storage could not be listed for the newest group; empty if it could. */
  String storageProblem() {
    return job.isNewest(generation) ? storageProblem : "";
  }
}
