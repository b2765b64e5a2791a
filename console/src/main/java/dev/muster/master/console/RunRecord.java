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
 * The one record of a run's whole life, from the reports of all its masters. Every view shows the
 * record's figures. Its size grows with failures, not with events or steps. Not thread-safe.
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
  private Progress progress; // null before the first report
  private Result result; // null until the run has ended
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

  /** Returns the job as the beans show it; null before the first progress report. */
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

  /** Returns the prediction of a drill with the same failures; null if no drill was run. */
  Predicted predicted() {
    return predicted;
  }

  long steppedEpochMillis() {
    return figures.steppedEpochMillis();
  }

  /** Returns the account of the GPUs' time so far. */
  public Account account() {
    return account.ofGpus();
  }

  /** Returns the run's timeline so far. */
  public History history() {
    return account.history();
  }

  /** Returns the time since the first event. */
  public long elapsedNs() {
    return account.elapsedNs();
  }

  /** Returns the nodes' names, by their numbers in the history. */
  public List<String> nodes() {
    return account.nodes();
  }

  /** Returns the run's status, as this master sees it. */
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

  /** Returns the seconds of each class that has any, by the class's name. */
  private static Map<String, Double> slotSeconds(Account sums) {
    var seconds = new TreeMap<String, Double>();
    sums.gpuNs()
        .forEach((timeClass, ns) -> {
          if (ns.signum() > 0) {
            seconds.put(timeClass.text(), seconds(ns));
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
