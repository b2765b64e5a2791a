package dev.muster.master.console;

import dev.muster.master.account.Account;
import dev.muster.master.account.History;
import dev.muster.master.account.RunAccount;
import dev.muster.master.jmx.JobSnapshot;
import dev.muster.master.jmx.JobStatus;
import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.master.report.JobFigures;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.Predicted;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Recovery;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.Sample;
import dev.muster.protocol.run.SampleLog;
import java.io.IOException;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;

/**
 * Gathers all that is shown of a run from what its master tells, or has told. What it keeps grows
 * with failures, not with events or steps. One thread.
 */
public final class RunRecord {
  private static final int EVENTS_MAX = 1000;
  private static final int RECOVERIES_MAX = 200;
  private static final BigDecimal NS_PER_SECOND = new BigDecimal("1e9");

  private final RunAccount account = new RunAccount();
  private final JobFigures figures;
  private final String checkpoints;
  private final LossCurve curve = new LossCurve();
  private final ArrayDeque<Event> events = new ArrayDeque<>();
  private final ArrayDeque<Recovery> recoveries = new ArrayDeque<>();
  private final Map<Long, String> lost = new HashMap<>(); // worker, by the recovery's generation
  private JobSnapshot job; // null before the first progress
  private Result result; // null while the run goes on
  private Predicted predicted; // null: there is no prediction
  private long updatedEpochMillis;
  private String cause = ""; // why the newest group ended
  private String firstLost = ""; // worker, since a group trained

  /** Creates an empty record for a run of this job. */
  public RunRecord(JobSpec job) {
    this.figures = new JobFigures(job);
    this.checkpoints = job.checkpoint().folder();
  }

  /** Folder or address of its storage; empty: in the run folder. */
  String checkpoints() {
    return checkpoints;
  }

  /** In the order of {@code events.jsonl}. */
  public void event(Event event) {
    updatedEpochMillis = Math.max(updatedEpochMillis, event.atEpochMillis());
    account.event(event);
    figures.event(event);
    if (event.topic().startsWith("worker.")
        && firstLost.isEmpty()
        && event.fields().get("rank") instanceof Number rank
        && rank.intValue() >= 0) {
      firstLost = worker(event); // the others follow from it
    }
    if (event.topic().equals("generation.revoked")) {
      cause = event.text().replaceFirst("^generation \\d+ ends: ", "");
    }
    keep(event, events, EVENTS_MAX);
    if (event.topic().equals("recovery.done")) {
      var recovery = figures.lastRecovery().because(cause);
      keep(recovery, recoveries, RECOVERIES_MAX);
      lost.put(recovery.generation(), firstLost.isEmpty() ? worker(event) : firstLost);
      lost.keySet().removeIf(generation -> generation < recoveries.getFirst().generation());
      firstLost = "";
    }
  }

  private static String worker(Event event) {
    return String.valueOf(event.fields().getOrDefault("worker", ""));
  }

  private static <T> void keep(T newest, ArrayDeque<T> all, int most) {
    all.addLast(newest);
    if (all.size() > most) {
      all.removeFirst();
    }
  }

  /** A line of {@code history.jsonl}. */
  public void sample(Sample sample) {
    account.sample(sample);
    curve.add(sample.step(), sample.loss());
  }

  /** The newest. */
  public void progress(Progress progress) {
    updatedEpochMillis = Math.max(updatedEpochMillis, progress.updatedEpochMillis());
    account.until(progress.updatedEpochMillis());
    job = figures.progress(progress);
  }

  /** As the beans show it; null before the first progress. */
  JobSnapshot job() {
    return job == null ? null : job.spent(slotSeconds(account()));
  }

  /** Returns the worker whose loss a generation recovered from; empty if unknown. */
  String lost(long generation) {
    return lost.getOrDefault(generation, "");
  }

  /** The run has ended like this. */
  public void result(Result end) {
    result = end;
  }

  /** What a drill of the same failures said; null: none was played. */
  Predicted predicted() {
    return predicted;
  }

  /** When the step or the group was another one for the last time. */
  long progressedEpochMillis() {
    return figures.progressedEpochMillis();
  }

  /** Where all time went until now. */
  public Account account() {
    return account.account();
  }

  /** What happened when, until now. */
  public History history() {
    return account.history();
  }

  /** From the first event until now. */
  public long elapsedNs() {
    return account.elapsedNs();
  }

  /** By their numbers in the history. */
  public List<String> nodes() {
    return account.nodes();
  }

  /** How the run stands, as this master sees it. */
  public RunView view(MasterSnapshot master) {
    var sums = account();
    return new RunView(
        master.run(),
        master.role(),
        master.incarnation(),
        master.activeMaster(),
        master.startedEpochMillis(),
        master.version(),
        master.nodes(),
        master.hosts(),
        job == null ? null : JobStatus.of(job),
        result,
        account.beginEpochMillis(),
        updatedEpochMillis,
        slotSeconds(sums),
        seconds(sums.allocated()),
        List.copyOf(recoveries),
        List.copyOf(events),
        rankTimes(),
        curve.points(),
        master.masters(),
        account.goodput());
  }

  /** By the names of the classes; without those that have none. */
  private static Map<String, Double> slotSeconds(Account sums) {
    var seconds = new TreeMap<String, Double>();
    sums.gpuNs()
        .forEach((some, ns) -> {
          if (ns.signum() > 0) {
            seconds.put(some.text(), seconds(ns));
          }
        });
    return Map.copyOf(seconds);
  }

  private List<RunView.RankTime> rankTimes() {
    return job == null
        ? List.of()
        : job.progress().ranks().stream()
            .filter(rank -> !rank.stepMs().isEmpty())
            .map(rank -> new RunView.RankTime(rank.rank(), rank.stepMs()))
            .toList();
  }

  private static double seconds(BigInteger ns) {
    return new BigDecimal(ns).divide(NS_PER_SECOND).doubleValue();
  }

  /**
   * What the files of a run say that was written before a time.
   *
   * @throws IOException a file is there and cannot be read
   */
  public void read(RunFolder folder, long beforeEpochMillis) throws IOException {
    var samples = new PeekingSamples(new SampleLog(folder.history()).read(), beforeEpochMillis);
    new EventTail(folder.events())
        .readAll(event -> {
          samples.until(event.atEpochMillis(), this::sample);
          if (event.atEpochMillis() < beforeEpochMillis) {
            event(event);
          }
        });
    samples.until(Long.MAX_VALUE, this::sample);
  }

  /** Reads the record of a run without a live master from its folder. */
  public static RunRecord of(RunFolder folder, JobSpec job) throws IOException {
    var record = new RunRecord(job);
    record.read(folder, Long.MAX_VALUE);
    var progress = RunFiles.read(folder.progress(), Progress.class);
    progress.ifPresent(record::progress);
    RunFiles.read(folder.result(), Result.class).ifPresent(record::result);
    record.predicted = RunFiles.read(folder.predicted(), Predicted.class).orElse(null);
    return record;
  }

  /** Samples that wait for their turn. */
  private static final class PeekingSamples {
    private final List<Sample> all;
    private int next;

    PeekingSamples(List<Sample> all, long beforeEpochMillis) {
      this.all = all.stream().filter(one -> one.atEpochMillis() < beforeEpochMillis).toList();
    }

    void until(long epochMillis, Consumer<Sample> reader) {
      while (next < all.size() && all.get(next).atEpochMillis() <= epochMillis) {
        reader.accept(all.get(next++));
      }
    }
  }
}
