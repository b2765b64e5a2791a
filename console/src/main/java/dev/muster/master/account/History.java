package dev.muster.master.account;

import dev.muster.master.account.FleetListener.Trained;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.run.Result;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/** Records one seed for the page that shows it: what the job did when, which hosts were down. */
public class History implements FleetListener {
  private static final int FAULTS_MAX = 100_000; // a job that fails all the time

  private final List<Event> events = new ArrayList<>();
  private final List<Band> bands = new ArrayList<>();
  private final List<Era> eras = new ArrayList<>();
  private final List<Outage> outages = new ArrayList<>();
  private long[] downSinceNs; // -1: up
  private final boolean keepsEvents;
  private final Phase phase = new Phase();
  private TimeClass current = TimeClass.WAIT;
  private long sinceNs;
  private long newest;
  private long openedNs;
  private long masterDownNs = -1; // up

  /** Of nodes that are there from the beginning to the end, all down at first. */
  public History(int nodes) {
    downSinceNs = new long[nodes];
    keepsEvents = true;
  }

  /** Of nodes that come as they are named, the first as 0; keeps no events but faults. */
  public History() {
    downSinceNs = new long[0];
    keepsEvents = false;
  }

  /** One more, which is up. */
  void joined() {
    downSinceNs = Arrays.copyOf(downSinceNs, downSinceNs.length + 1);
    downSinceNs[downSinceNs.length - 1] = -1;
  }

  /**
   * A line of {@code events.jsonl}.
   *
   * @param node -1: none in particular
   */
  public record Event(long atNs, String topic, int node, String text) {}

  /** The job did one thing. */
  public record Band(long fromNs, long toNs, TimeClass what) {}

  /** A generation was the newest. */
  public record Era(long fromNs, long toNs, long generation) {}

  /** In place of a node: the master. */
  public static final int MASTER = -1;

  /**
   * A host was down, or the {@link #MASTER}; from the start of the drill until it was booted that
   * is no outage.
   */
  public record Outage(long fromNs, long toNs, int node) {}

  public List<Event> events() {
    return events;
  }

  public List<Band> bands() {
    return bands;
  }

  public List<Era> eras() {
    return eras;
  }

  public List<Outage> outages() {
    return outages;
  }

  private void event(long nowNs, String topic, int node, String text) {
    if (keepsEvents || topic.equals("fault") && events.size() < FAULTS_MAX) {
      events.add(new Event(nowNs, topic, node, text));
    }
  }

  @Override
  public void struck(long nowNs, List<Integer> nodes, String text) {
    event(nowNs, "fault", nodes.size() == 1 ? nodes.getFirst() : -1, text);
  }

  @Override
  public void hostUp(long nowNs, int node) {
    if (nowNs > 0 && downSinceNs[node] >= 0) {
      outages.add(new Outage(downSinceNs[node], nowNs, node));
      event(nowNs, "host.up", node, "host n" + node + " is up");
    }
    downSinceNs[node] = -1;
  }

  @Override
  public void hostDown(long nowNs, int node) {
    if (current != TimeClass.OVER) { // agents end with their job
      downSinceNs[node] = nowNs;
    }
    event(nowNs, "host.down", node, "host n" + node + " is down");
  }

  @Override
  public void hung(long nowNs, int node, long generation, boolean held) {
    event(nowNs, "worker.hangs", node, "a worker of n" + node + " stops stepping");
  }

  @Override
  public void opened(long nowNs, long generation, int worldSize) {
    if (newest > 0) {
      eras.add(new Era(openedNs, nowNs, newest));
    }
    newest = generation;
    openedNs = nowNs;
  }

  @Override
  public void complete(long nowNs, long generation) {
    if (generation == newest) {
      phase.complete();
      follow(nowNs);
    }
  }

  @Override
  public void trains(long nowNs, long generation, long startStep) {
    event(nowNs, "group.trains", -1, "generation " + generation + " trains from step " + startStep);
    phase.trains();
    follow(nowNs);
  }

  @Override
  public void stopped(long nowNs, long generation, Trained trained) {
    event(
        nowNs,
        "group.stopped",
        -1,
        "generation " + generation + " stops after step " + trained.committed());
    phase.stopped(generation == newest);
    follow(nowNs);
  }

  @Override
  public void revoked(long nowNs, int node, long generation) {
    if (generation == newest) {
      phase.known();
      follow(nowNs);
    }
  }

  @Override
  public void master(long nowNs, boolean up) {
    if (up && masterDownNs >= 0) {
      outages.add(new Outage(masterDownNs, nowNs, MASTER));
    }
    masterDownNs = up ? -1 : nowNs;
    if (nowNs > 0) {
      event(nowNs, up ? "master.up" : "master.down", -1, "the master is " + (up ? "up" : "down"));
    }
  }

  @Override
  public void noted(long nowNs, Observation observation) {
    event(nowNs, observation.topic(), -1, observation.text());
    heard(nowNs, observation);
  }

  /** Without keeping it. */
  void heard(long nowNs, Observation observation) {
    phase.noted(observation);
    follow(nowNs);
  }

  @Override
  public void finished(long nowNs, Result result) {
    event(nowNs, "job.finished", -1, result.reason());
    over(nowNs);
  }

  /** The job has ended, or does nothing but end. */
  void over(long nowNs) {
    close(nowNs);
    current = TimeClass.OVER;
  }

  private void follow(long nowNs) {
    var next = phase.training() ? TimeClass.PRODUCTIVE : phase.timeClass();
    if (next != current && current != TimeClass.OVER) {
      bands.add(new Band(sinceNs, nowNs, current));
      current = next;
      sinceNs = nowNs;
    }
  }

  /**
   * Of the group that trains it is known later how it came to that.
   *
   * @param joinedNs when all had joined it
   * @param restoredNs when its first step began
   */
  void began(long joinedNs, long restoredNs) {
    if (bands.isEmpty() || current != TimeClass.PRODUCTIVE) {
      return;
    }
    var last = bands.removeLast();
    long joined = Math.clamp(joinedNs, last.fromNs(), last.toNs());
    long restored = Math.clamp(restoredNs, joined, last.toNs());
    bands.add(new Band(last.fromNs(), joined, last.what()));
    bands.add(new Band(joined, restored, TimeClass.RESTORE));
    sinceNs = restored;
  }

  /** The group that trains has done something else in this time. */
  void interrupt(Band gap) {
    if (current == TimeClass.PRODUCTIVE && gap.toNs() > Math.max(sinceNs, gap.fromNs())) {
      close(gap.fromNs());
      bands.add(new Band(sinceNs, gap.toNs(), gap.what()));
      sinceNs = gap.toNs();
    }
  }

  /** Nobody was there who could say what the job did between these two moments. */
  void skip(long fromNs, long nowNs) {
    close(fromNs);
    current = TimeClass.WAIT;
    sinceNs = nowNs;
  }

  /** A copy that ends with this time without a step, which may be empty; this one goes on. */
  History until(Band gap) {
    var copy = new History();
    copy.downSinceNs = downSinceNs.clone();
    copy.events.addAll(events);
    copy.bands.addAll(bands);
    copy.eras.addAll(eras);
    copy.outages.addAll(outages);
    copy.current = current;
    copy.sinceNs = sinceNs;
    copy.newest = newest;
    copy.openedNs = openedNs;
    copy.masterDownNs = masterDownNs;
    copy.interrupt(gap);
    copy.end(gap.toNs());
    return copy;
  }

  private void close(long nowNs) {
    if (nowNs > sinceNs) {
      bands.add(new Band(sinceNs, nowNs, current));
      sinceNs = nowNs;
    }
  }

  /** The drill is over; call it once. */
  public void end(long nowNs) {
    close(nowNs);
    if (newest > 0) {
      eras.add(new Era(openedNs, nowNs, newest));
    }
    if (masterDownNs >= 0) {
      outages.add(new Outage(masterDownNs, nowNs, MASTER));
    }
    for (int node = 0; node < downSinceNs.length; node++) {
      if (downSinceNs[node] > 0) {
        outages.add(new Outage(downSinceNs[node], nowNs, node));
      }
    }
  }
}
