package dev.muster.master.job.state;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.run.JobDetail;
import dev.muster.protocol.run.JobDetail.Doing;

/** What the job is doing, in words; noted when it changes. */
public final class StatusLine {
  private final Fleet fleet;
  private String text = "";

  /** Says nothing yet. */
  public StatusLine(Fleet fleet) {
    this.fleet = fleet;
  }

  /** What it says now. */
  public String text() {
    return text;
  }

  /** From now on the job is doing this. */
  public void says(Doing doing, String what, Effects<JobEvent> fx) {
    if (!what.equals(text)) {
      text = what;
      fx.note(new JobDetail(doing, what).observation());
    }
  }

  /** What a gathering waits for; the figures change, so only the words are compared. */
  public void waiting(String reason, Effects<JobEvent> fx) {
    if (reason.startsWith(FileSnapshots.RESTRICTED) && !text.contains(FileSnapshots.RESTRICTED)) {
      fx.note("generation.restricted", "waiting for workers: " + reason);
    }
    says(
        Doing.WAITING,
        "waiting for workers: "
            + fleet.count().starting()
            + " starting; "
            + withoutTimeLeft(reason),
        fx);
  }

  private static String withoutTimeLeft(String reason) {
    int at = reason.indexOf(" leftNs=");
    int from = at >= 0 && reason.startsWith("; waiting", at - 9) ? at - 9 : at;
    return from < 0 ? reason : reason.substring(0, from);
  }
}
