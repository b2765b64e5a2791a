package dev.muster.master.job.state;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.state.WorkerDevices.Device;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Anomaly;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * The silent failures of a job, and the reasons why its result is in doubt. All are counted and
 * become events; the first and the newest ones are kept for the status and the result.
 */
public final class AnomalyLog {
  private static final int FIRST_KEPT = 10;
  private static final int KEPT = 50;
  private static final int REMEMBERED = 256;
  private static final int DOUBTS_MAX = 10;
  private static final int RANKS_MAX = 64;
  private static final int EVIDENCE_MAX = 24;
  private static final int TEXT_CHARS_MAX = 2000;
  private static final int VALUE_CHARS_MAX = 500;
  private static final List<String> WRONG_STEPS =
      List.of(
          Anomaly.DATA_DIFFERS,
          Anomaly.REPLICAS_DIFFER,
          Anomaly.STEP_SUSPECT,
          Anomaly.DEVICE_WRONG,
          Anomaly.COLLECTIVE_MISMATCH,
          Anomaly.LOSS_SPIKE);

  private final JobView job;
  private final AgentCommands orders;
  private final WorkerDevices devices;
  private final TreeMap<Long, Anomaly> kept = new TreeMap<>(); // by number
  private final Map<String, Long> counts = new TreeMap<>();
  private final LinkedHashSet<String> heard = new LinkedHashSet<>();
  private final List<String> doubts = new ArrayList<>();
  private long recorded;

  /** Creates the empty log of a job. */
  public AnomalyLog(JobView job, AgentCommands orders, WorkerDevices devices) {
    this.job = job;
    this.orders = orders;
    this.devices = devices;
  }

  /** Returns false for a repetition: agents repeat their reports, and several ranks may report. */
  public boolean isNew(ToMaster.Anomaly found) {
    var key = found.generation() + " " + found.kind();
    if (!found.kind().equals(Anomaly.STEP_SUSPECT)) { // a group ends at its first suspect step
      key += " %d %d %d".formatted(found.step(), found.ranks().hashCode(), found.text().hashCode());
    }
    boolean isNew = heard.add(key);
    if (heard.size() > REMEMBERED) {
      heard.removeFirst();
    }
    return isNew;
  }

  /** Returns the workers of the blamed ranks; none if another group has been formed since. */
  public List<WorkerId> blamed(ToMaster.Anomaly found) {
    var group = job.group();
    return found.ranks().stream()
        .filter(rank -> job.isNewest(found.generation()) && rank >= 0 && rank < group.worldSize())
        .distinct()
        .map(group::worker)
        .toList();
  }

  /**
   * Records an anomaly and notes its event.
   *
   * @param remedy what is done about it; empty if it is only reported
   * @return its number, for {@link #amend}
   */
  public long record(ToMaster.Anomaly found, String remedy, Effects<JobEvent> fx) {
    var device = blamed(found).stream().findFirst().map(devices::of);
    var anomaly =
        new Anomaly(
            found.generation().number(),
            found.step(),
            found.kind().matches("[a-z][a-z0-9-]{0,39}") ? found.kind() : "unknown",
            found.ranks().stream().limit(RANKS_MAX).toList(),
            device.map(each -> each.node().name()).orElse(""),
            device.map(Device::name).orElse(""),
            remedy,
            cut(found.text(), TEXT_CHARS_MAX),
            bounded(found.evidence()));
    counts.merge(anomaly.kind(), 1L, Long::sum);
    kept.put(recorded, anomaly);
    if (kept.size() > KEPT) {
      kept.remove(kept.ceilingKey((long) FIRST_KEPT));
    }
    fx.note(event(anomaly, found.soundStep()));
    return recorded++;
  }

  /**
   * Records an anomaly that has no remedy. Another loss of a redone step is no news after a wrong
   * step or other data.
   */
  public void report(ToMaster.Anomaly found, Effects<JobEvent> fx) {
    if (found.kind().equals(Anomaly.LOSS_DIFFERS)
        && WRONG_STEPS.stream().anyMatch(counts::containsKey)) {
      return;
    }
    record(found, "", fx);
    if (found.kind().equals(Anomaly.STATE_LOST) || found.kind().equals(Anomaly.DATA_DIFFERS)) {
      doubt(found.text(), fx);
    }
  }

  /** Replaces the remedy that was intended by what has been done. */
  public void amend(long number, String remedy) {
    kept.computeIfPresent(number, (_, anomaly) -> anomaly.remedied(remedy));
  }

  /**
   * From now on the result is in doubt, also if the job succeeds. That is recorded beside the
   * checkpoints too, since a run may continue from them without this journal.
   */
  public void doubt(String reason, Effects<JobEvent> fx) {
    if (doubts.size() < DOUBTS_MAX && !doubts.contains(reason)) {
      doubts.add(reason);
      fx.note("result.in-doubt", "the result is in doubt: " + reason);
      orders.sendAll(new ToAgent.RecordDoubts(doubts()), fx); // any one node may be lost first
    }
  }

  /** Sends the doubts to a node that may have missed them. */
  public void remind(NodeId node, Effects<JobEvent> fx) {
    if (!doubts.isEmpty()) {
      orders.send(node, new ToAgent.RecordDoubts(doubts()), fx);
    }
  }

  /** Returns the first and the newest anomalies, in order. */
  public List<Anomaly> anomalies() {
    return List.copyOf(kept.values());
  }

  /** Returns the number of all anomalies by kind. */
  public Map<String, Long> counts() {
    return Map.copyOf(counts);
  }

  /** Returns the reasons why the result is in doubt. */
  public List<String> doubts() {
    return List.copyOf(doubts);
  }

  private static Observation event(Anomaly anomaly, long soundStep) {
    var fields = new LinkedHashMap<String, Object>();
    fields.put("generation", anomaly.generation());
    fields.put("step", anomaly.step());
    fields.put("soundStep", soundStep);
    fields.put("ranks", anomaly.ranks());
    fields.put("node", anomaly.node());
    fields.put("device", anomaly.device());
    fields.put("remedy", anomaly.remedy());
    anomaly.evidence().forEach(fields::putIfAbsent);
    var text =
        anomaly.remedy().isEmpty()
            ? anomaly.text()
            : anomaly.text().replaceFirst("\\.$", "") + "; " + anomaly.remedy();
    return new Observation(Anomaly.TOPIC + anomaly.kind(), text, fields);
  }

  private static Map<String, String> bounded(Map<String, String> evidence) {
    var bounded = new TreeMap<String, String>();
    new TreeMap<>(evidence)
        .entrySet().stream()
            .limit(EVIDENCE_MAX)
            .forEach(each -> bounded.put(each.getKey(), cut(each.getValue(), VALUE_CHARS_MAX)));
    return bounded;
  }

  private static String cut(String text, int charsMax) {
    return text.codePointCount(0, text.length()) <= charsMax
        ? text
        : text.substring(0, text.offsetByCodePoints(0, charsMax)) + "...";
  }
}
