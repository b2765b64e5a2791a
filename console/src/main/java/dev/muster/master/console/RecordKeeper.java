package dev.muster.master.console;

import dev.muster.master.report.RunReport;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.SampleLog;
import java.io.IOException;
import java.util.Collections;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the {@link RunRecord} of a living master: reads the lines of earlier masters, writes {@code
 * history.jsonl} and the archive, and lends the record to the views. Thread-safe.
 */
public final class RecordKeeper implements RunReport.Keeper {
  private static final Logger LOG = LoggerFactory.getLogger(RecordKeeper.class);

  private final RunFolder folder;
  private final RunRecord record;
  private final RecordArchive archive; // null unless the run is a named one
  private final SampleLog history;
  private final HistorySampler sampler = new HistorySampler(System.currentTimeMillis());
  private final CompletableFuture<Void> past = new CompletableFuture<>();
  private boolean hasWarned;

  /** Reads no line yet. Only a master that leads adds to the archive. */
  public RecordKeeper(RunFolder folder, JobSpec job, BooleanSupplier leads) throws IOException {
    this.folder = folder;
    this.record = new RunRecord(folder, job);
    this.archive = RecordArchive.of(folder, job, leads);
    this.history = new SampleLog(folder.history());
  }

  @Override
  public void begin() throws IOException, InterruptedException {
    try {
      var archived = archive == null ? Collections.<RecordLine>emptyIterator() : archive.read();
      synchronized (this) {
        PastLines.read(folder, archived, record::add);
      }
    } finally {
      past.complete(null);
    }
  }

  /** Applies a reader to the record, which does not change meanwhile. Waits for {@link #begin}. */
  public <T> T look(Function<RunRecord, T> reader) {
    past.join();
    synchronized (this) {
      return reader.apply(record);
    }
  }

  @Override
  public synchronized void event(Event event) {
    add(RecordLine.of(event));
  }

  @Override
  public synchronized Progress progress(Progress report, long nowEpochMillis) {
    var recorded = record.progress(report, nowEpochMillis);
    var sample = sampler.progress(recorded, record.steppedEpochMillis());
    if (sample.isPresent()) {
      add(RecordLine.of(sample.get()));
      try {
        history.append(sample.get());
      } catch (IOException e) {
        if (!hasWarned) {
          LOG.warn("cannot write the run's history; the run continues: cause={}", "" + e);
        }
        hasWarned = true;
      }
    }
    return recorded;
  }

  private void add(RecordLine line) {
    if (archive != null) {
      archive.add(line);
    }
    record.add(line);
  }

  @Override
  public synchronized Result result(Result result) {
    return record.result(result);
  }

  @Override
  public void close() {
    if (archive != null) {
      archive.close();
    }
  }
}
