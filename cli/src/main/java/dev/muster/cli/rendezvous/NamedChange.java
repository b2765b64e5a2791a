package dev.muster.cli.rendezvous;

import dev.muster.protocol.job.JobSpec;
import java.io.IOException;
import java.util.HashMap;
import java.util.Map;

/** Gives a stopped run the job of the line that resumes it. Several nodes may do so at once. */
public final class NamedChange {
  private NamedChange() {}

  /**
   * Proposes the record with the line's job. The line replaces the arguments and settings of
   * reloads.
   *
   * @return false if the run is running, or another node has changed the record meanwhile
   */
  public static boolean propose(RendezvousStore signed, RunRecord record, JobSpec line)
      throws IOException, InterruptedException {
    if (NamedRewind.isRunning(signed, record, true)) {
      return false;
    }
    var plain = signed.newestRevision(record).withNumberOnly();
    return signed.propose(record.changed(JobIdentity.of(line), plain));
  }

  /** Returns the run's job with the arguments that its ranks have had last. */
  public static Map<String, String> inForce(RendezvousStore signed, RunRecord record, JobSpec line)
      throws IOException {
    var reload = signed.newestRevision(record);
    var job = new HashMap<>(record.job());
    if (reload.arguments() != null) {
      job.put("command", JobIdentity.of(reload.applyTo(line)).get("command"));
    }
    return job;
  }
}
