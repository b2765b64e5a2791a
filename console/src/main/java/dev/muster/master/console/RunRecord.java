package dev.muster.master.console;

import dev.muster.master.account.Account;
import dev.muster.master.account.History;
import dev.muster.master.account.RunAccount;
import dev.muster.master.jmx.JobSnapshot;
import dev.muster.master.jmx.JobStatus;
import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.master.report.JobFigures;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Predicted;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.nio.file.Files;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * The one record of a run's whole life, from what its masters tell or have told. Every view shows
 * its figures. What it keeps grows with failures, not with events or steps. One thread.
 */
public final class RunRecord {
  private static final int EVENTS_MAX = 1000;
  private static final int RECOVERIES_MAX = 200;
  private static final BigDecimal NS_PER_SECOND = new BigDecimal("1e9");

  private final RunAccount account = new RunAccount();
  private final JobFigures figures;
  private final String checkpointPlace;
  private final String resumeCommand;
  private final LossCurve curve = new LossCurve();
  private final ArrayDeque<Event> events = new ArrayDeque<>();
  private Progress progress; // null before the first
  private Result result; // null while the run goes on
  private Predicted predicted; // null: there is no prediction
  private long updatedEpochMillis;
  private long highestGeneration;

  /** Creates an empty record for a run of this job. */
  public RunRecord(RunFolder folder, JobSpec job) {
    this.figures = new JobFigures(job);
    var place = job.checkpoint().folder();
    this.checkpointPlace =
        place.isEmpty() ? folder.checkpoints().toString() : Storages.absolute(place);
    // The folder of a named run's node is runs/NAME/nodes/NODE/NAME.
    var run = Files.exists(folder.runId()) ? folder.root().resolve("../../..") : folder.root();
    this.resumeCommand = ShellLine.muster("run", "--resume", run.normalize().toString());
  }

  /** Takes the next line of {@code events.jsonl} or {@code history.jsonl}. */
  void add(RecordLine line) {
    updatedEpochMillis = Math.max(updatedEpochMillis, line.atEpochMillis());
    if (line.event() == null) {
      figures.sample(line.sample());
      curve.add(line.sample().step(), line.sample().loss());
      account.sample(line.sample());
      return;
    }
    var event = line.event();
    if (event.topic().equals("generation.formed")) {
      highestGeneration = Math.max(highestGeneration, event.number("generation", 0));
    }
    events.addLast(event);
    if (events.size() > EVENTS_MAX) {
      events.removeFirst();
    }
    figures.event(event);
    account.event(event);
  }

  /** Takes the newest report, and returns it with the figures of the run's whole life. */
  Progress progress(Progress report, long nowEpochMillis) {
    updatedEpochMillis = Math.max(updatedEpochMillis, nowEpochMillis);
    account.until(nowEpochMillis);
    progress = figures.recorded(report, nowEpochMillis, account.goodput());
    return progress;
  }

  /** Takes the end of the run, and returns it with the figures of the run's whole life. */
  Result result(Result end) {
    var standing =
        progress == null ? end.standing() : progress(progress, updatedEpochMillis).standing();
    result = end.with(end.steps(), end.samples(), figures.recoveries().all(), standing);
    return result;
  }

  /** As the beans show it; null before the first progress. */
  JobSnapshot job() {
    return progress == null ? null : figures.snapshot(progress, slotSeconds(account()));
  }

  /** Returns the worker whose loss a generation recovered from; empty if unknown. */
  String lost(long generation) {
    return figures.recoveries().lostWorker(generation);
  }

  /** Returns 0 before the first group. */
  public long highestGeneration() {
    return highestGeneration;
  }

  /** Returns the time of the newest line or report; 0 if the record is empty. */
  public long updatedEpochMillis() {
    return updatedEpochMillis;
  }

  /** What a drill of the same failures said; null: none was played. */
  Predicted predicted() {
    return predicted;
  }

  long steppedEpochMillis() {
    return figures.steppedEpochMillis();
  }

  /** Where the time of the GPUs went until now. */
  public Account account() {
    return account.ofGpus();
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
        progress == null ? null : JobStatus.of(job()),
        result,
        account.beginEpochMillis(),
        updatedEpochMillis,
        slotSeconds(sums),
        seconds(sums.allocated()),
        figures.recoveries().newest(RECOVERIES_MAX),
        List.copyOf(events),
        rankTimes(),
        curve.points(),
        master.masters(),
        progress == null ? Double.NaN : progress.standing().goodput(),
        checkpointPlace,
        resumeCommand);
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
    return progress == null
        ? List.of()
        : progress.ranks().stream()
            .filter(rank -> !rank.stepMs().isEmpty())
            .map(rank -> new RunView.RankTime(rank.rank(), rank.stepMs()))
            .toList();
  }

  private static double seconds(BigInteger ns) {
    return new BigDecimal(ns).divide(NS_PER_SECOND).doubleValue();
  }

  /** Reads the record of a run without a live master from its folder and its archive. */
  public static RunRecord of(RunFolder folder, JobSpec job)
      throws IOException, InterruptedException {
    var record = new RunRecord(folder, job);
    var archive = RecordArchive.of(folder, job, () -> false);
    PastLines.read(
        folder, archive == null ? Collections.emptyIterator() : archive.read(), record::add);
    RunFiles.read(folder.progress(), Progress.class)
        .ifPresent(last -> record.progress(last, last.updatedEpochMillis()));
    RunFiles.read(folder.result(), Result.class).ifPresent(record::result);
    record.predicted = RunFiles.read(folder.predicted(), Predicted.class).orElse(null);
    return record;
  }
}
