package dev.muster.benchmarks.console;

import dev.muster.master.jmx.HostRow;
import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.EventLog;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFixtures;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.run.Sample;
import java.io.BufferedOutputStream;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/**
 * Nodes with one rank each, and a master's reports on them: a step every 100 ms, and now and then a
 * rank that is lost and replaced. Only {@link #master} is thread-safe.
 */
final class MadeUpFleet {
  private static final long STEP_MS = 100;
  private static final long STEPS = 100_000_000;
  private static final long RECOVERY_MS = 700;
  private static final long LOSS_EVERY_MS = TimeUnit.HOURS.toMillis(2);
  private static final long SAMPLE_EVERY_MS = TimeUnit.MINUTES.toMillis(1);
  private static final Map<String, Double> STEP =
      Map.of("forward", 40.0, "backward", 50.0, "wait", 10.0);

  private final List<String> nodes;
  private final List<String> members; // by rank
  private long generation;
  private long step;
  private int recoveries;
  private volatile List<HostRow> hosts;

  MadeUpFleet(int size) {
    nodes = IntStream.range(0, size).mapToObj(n -> "n" + n).toList();
    members = new ArrayList<>(nodes.stream().map(node -> node + "/0").toList());
    hosts = hosts();
  }

  /** Writes the events and samples that an earlier master has left of a run of this age. */
  void past(RunFolder folder, long nowEpochMillis, long days) throws IOException {
    long at = nowEpochMillis - TimeUnit.DAYS.toMillis(days);
    try (var log = EventLog.open(folder.events());
        var samples = new BufferedOutputStream(Files.newOutputStream(folder.history()))) {
      write(begins(at), log);
      for (long next = at + LOSS_EVERY_MS; at + SAMPLE_EVERY_MS < nowEpochMillis; ) {
        at += SAMPLE_EVERY_MS;
        step += SAMPLE_EVERY_MS / STEP_MS;
        samples.write(
            RunJson.bytes(
                new Sample(
                    at,
                    RunState.RUNNING,
                    generation,
                    step,
                    at,
                    loss(),
                    1e6,
                    List.of(),
                    0,
                    0,
                    false)));
        samples.write('\n');
        if (at >= next) {
          write(loses(at), log);
          next += LOSS_EVERY_MS;
        }
      }
    }
  }

  private static void write(List<Event> events, EventLog log) throws IOException {
    for (var event : events) {
      log.append(event);
    }
  }

  private double loss() {
    return 1 + 10 / Math.sqrt(1 + step);
  }

  private List<Event> begins(long at) {
    var events = new ArrayList<Event>();
    for (int n = 0; n < nodes.size(); n++) {
      var node = nodes.get(n);
      var slots = Map.<String, Object>of("node", node, "slots", 1, "workers", 0);
      events.add(new Event(at, "node.registered", "node " + node + " registered", slots));
      events.add(launched(at, members.get(n), node));
    }
    forms(at, events);
    return events;
  }

  private static Event launched(long at, String worker, String node) {
    var fields = Map.<String, Object>of("worker", worker, "node", node);
    return new Event(at, "worker.launched", "worker " + worker + " is started", fields);
  }

  private void forms(long at, List<Event> events) {
    generation++;
    var group =
        Map.<String, Object>of(
            "generation",
            generation,
            "workers",
            members.size(),
            "startStep",
            step,
            "members",
            List.copyOf(members));
    events.add(new Event(at, "generation.formed", "generation " + generation, group));
    events.add(
        new Event(at + RECOVERY_MS / 2, "job.detail", "training", Map.of("doing", "training")));
  }

  /** A rank ends, and a new process takes its place. */
  List<Event> loses(long at) {
    int rank = (int) (generation * 37 % members.size());
    var lost = members.get(rank);
    var node = nodes.get(rank);
    var text = "rank %d (worker %s) ended with SIGKILL after step %d".formatted(rank, lost, step);
    var events = new ArrayList<Event>();
    var fields =
        Map.<String, Object>of("worker", lost, "rank", rank, "node", node, "step", (Object) step);
    events.add(new Event(at, "worker.exited", text, fields));
    events.add(new Event(at, "failure.charged", text, Map.of("worker", lost)));
    events.add(
        new Event(
            at, "generation.revoked", "generation " + generation + " ends: " + text, Map.of()));
    members.set(rank, node + "/" + generation);
    events.add(launched(at, members.get(rank), node));
    forms(at + RECOVERY_MS / 2, events);
    recoveries++;
    events.add(recovered(at + RECOVERY_MS, lost));
    hosts = hosts();
    return events;
  }

  private Event recovered(long at, String lost) {
    var phases =
        Map.<String, Object>of(
            "generation",
            generation,
            "kind",
            "COLD",
            "worker",
            lost,
            "totalMs",
            (double) RECOVERY_MS,
            "detectMs",
            10.0,
            "regroupMs",
            500.0,
            "stateMs",
            90.0,
            "firstStepMs",
            100.0);
    return new Event(at, "recovery.done", "recovered", phases);
  }

  private List<HostRow> hosts() {
    return IntStream.range(0, nodes.size())
        .mapToObj(n ->
            new HostRow(
                nodes.get(n),
                64L << 30,
                40L << 30,
                0,
                15,
                Map.of(members.get(n), 8L << 30),
                List.of()))
        .toList();
  }

  /** Returns the master's view of the nodes. Any thread may call this method. */
  MasterSnapshot master() {
    var rows =
        nodes.stream()
            .map(node ->
                new MasterSnapshot.NodeRow(node, "10.0.0.1", "UN", 1, 1, Math.random() / 2, 1, ""))
            .toList();
    return new MasterSnapshot("served", "ACTIVE", 1, "h:1", 1, 1, "0.1", 1, rows, hosts, List.of());
  }

  /** Advances training by this time, and returns the progress report. */
  Progress progress(long passedMs) {
    step += passedMs / STEP_MS;
    var ranks =
        IntStream.range(0, nodes.size())
            .mapToObj(r -> new Progress.Rank(r, members.get(r), nodes.get(r), 1000 + r, step, STEP))
            .toList();
    return RunFixtures.calmProgress(
        RunState.RUNNING,
        "training",
        generation,
        step,
        STEPS,
        loss(),
        1e6,
        "tokens",
        ranks.size(),
        ranks.size(),
        0,
        recoveries,
        System.currentTimeMillis(),
        ranks);
  }
}
