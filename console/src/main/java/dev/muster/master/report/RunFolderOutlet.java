package dev.muster.master.report;

import dev.muster.protocol.core.Observation;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.EventLog;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.util.Map;
import java.util.Optional;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * {@code events.jsonl}, {@code progress.json} and {@code result.json} of a run folder, which is
 * repaired first if it was deleted or renamed.
 */
public final class RunFolderOutlet implements RunReport.Outlet {
  private static final Logger LOG = LoggerFactory.getLogger(RunFolderOutlet.class);

  /** A file that appears while {@code rm -r} is at work makes it fail. */
  private static final long SETTLE_NS = 300_000_000L;

  private static final long REMEMBER_NS = 1_000_000_000L;
  private static final long CALM_REMEMBER_NS = 10 * REMEMBER_NS;
  private static final long LARGE_BYTES = 1 << 16;
  private static final long PAUSE_NS = 900_000_000L; // between two that are large

  private final RunFolder folder;
  private final RunFolderRepair repair;
  private final CalmProgress calm; // null: every snapshot is written
  private EventLog events;
  private Long missingSinceNs; // null: nothing is missing
  private long rememberedNs = System.nanoTime() - REMEMBER_NS;
  private Progress unwritten; // null: the newest is written
  private boolean large; // the one before
  private long writtenNs;

  /** Opens the event log of the run folder. */
  public RunFolderOutlet(RunFolder folder) throws IOException {
    this(folder, null);
  }

  private RunFolderOutlet(RunFolder folder, CalmProgress calm) throws IOException {
    this.calm = calm;
    this.folder = folder;
    this.events = EventLog.open(folder.events());
    this.repair = new RunFolderRepair(folder);
  }

  /** Writes less often for a script. Drills calibrate themselves on a Java trainer's progress. */
  public static RunFolderOutlet of(RunFolder folder, JobSpec job) throws IOException {
    return new RunFolderOutlet(folder, job.worker().script() ? new CalmProgress() : null);
  }

  @Override
  public void event(Event event) throws IOException {
    events.append(event);
  }

  @Override
  public void progress(Progress progress) throws IOException {
    unwritten = progress;
    boolean due = calm == null || calm.isDue(progress, System.nanoTime()) || missingSinceNs != null;
    if (due && intact(SETTLE_NS) && (!large || System.nanoTime() - writtenNs >= PAUSE_NS)) {
      writeNewest();
    }
  }

  /** Whether the folder is complete, after a repair if files have been missing for so long. */
  private boolean intact(long settleNs) throws IOException {
    long nowNs = System.nanoTime();
    Optional<String> renamed = repair.followRename();
    if (renamed.isPresent()) {
      report(renamed.get());
    }
    var missing = repair.missing();
    if (!missing.isEmpty()) {
      missingSinceNs = missingSinceNs == null ? nowNs : missingSinceNs;
      if (nowNs - missingSinceNs < settleNs) {
        return false;
      }
      String text = repair.restore(missing);
      reopenEvents();
      report(text);
    }
    missingSinceNs = null;
    long everyNs = calm != null && calm.isCalm(nowNs) ? CALM_REMEMBER_NS : REMEMBER_NS;
    if (!missing.isEmpty() || nowNs - rememberedNs >= everyNs) {
      rememberedNs = nowNs;
      repair.remember();
    }
    return true;
  }

  private void reopenEvents() throws IOException {
    if (Files.notExists(folder.events())) {
      events.copyTo(folder.events());
      var deleted = events;
      events = EventLog.open(folder.events());
      deleted.close();
    }
  }

  private void report(String text) throws IOException {
    LOG.warn("{}", text);
    event(Event.of(System.currentTimeMillis(), new Observation("files.lost", text, Map.of())));
  }

  private void writeNewest() throws IOException {
    if (unwritten == null) {
      return;
    }
    RunFiles.write(folder.progress(), unwritten);
    unwritten = null;
    large = Files.size(folder.progress()) > LARGE_BYTES;
    writtenNs = System.nanoTime();
  }

  @Override
  public void result(Result result) throws IOException {
    try {
      intact(0);
      writeNewest();
    } finally { // on a full disk there may be room for this one
      RunFiles.write(folder.result(), result);
    }
  }

  @Override
  public void close() throws IOException {
    try {
      writeNewest();
    } finally {
      events.close();
    }
  }
}
