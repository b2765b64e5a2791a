package dev.muster.cli.rendezvous;

import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.util.List;
import java.util.Map;

/** Turns a named run that has succeeded into a stopped one, which the next node resumes. */
public final class Reopening {
  private static final int STOPPED = 130;

  private Reopening() {}

  /** Proposes the record of a stopped run. If another node was faster, its record is equivalent. */
  public static void propose(RendezvousStore signed, RunRecord record, String reason)
      throws IOException {
    var former = record.outcome().result();
    var result =
        new Result(
            RunState.CANCELLED,
            STOPPED,
            reason,
            former.steps(),
            former.generations(),
            Double.NaN,
            "",
            List.of(),
            null,
            null,
            List.of(),
            former.checkpointStep(),
            List.of(),
            List.of(),
            Map.of(),
            List.of(),
            null,
            null);
    var outcome = new Outcome(STOPPED, record.outcome().node(), result);
    signed.propose(record.next(record.attempt(), record.round(), outcome));
  }
}
