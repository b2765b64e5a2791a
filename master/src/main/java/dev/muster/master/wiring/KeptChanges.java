package dev.muster.master.wiring;

import dev.muster.master.job.state.JobAction;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.ChangeLog;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.util.concurrent.Executor;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes a change into the run's {@link ChangeLog}, and marks the checkpoint before the change.
 *
 * @param logPlace the checkpoint location of a named run; the run folder of any other run
 * @param checkpoints the checkpoints' folder or URI; empty: in the run folder
 * @param writer has one thread, and is awaited before the master ends
 */
record KeptChanges(RunFolder folder, String logPlace, String checkpoints, Executor writer) {
  private static final Logger LOG = LoggerFactory.getLogger(KeptChanges.class);

  /** Returns at once, since an object store may take seconds. */
  void add(JobAction.KeepChange change) {
    writer.execute(() -> write(change));
  }

  private void write(JobAction.KeepChange change) {
    try {
      var place = checkpoints.isEmpty() ? folder.checkpoints().toString() : checkpoints;
      new Catalog(Storages.open(place)).markBeforeChange(change.step());
      new ChangeLog(Storages.smallFiles(logPlace), Secret.read(folder.secret()))
          .add(change.step(), change.text());
    } catch (IOException e) {
      LOG.error("cannot add a change to the run's history: place={} cause={}", logPlace, "" + e);
    }
  }
}
