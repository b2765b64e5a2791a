package dev.muster.cli.plan;

import dev.muster.planner.FailureForecast;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.SampleLog;
import java.io.IOException;
import java.util.List;
import java.util.Locale;

/** How often runs had to recover, for the time in which their ranks were in a group. */
public final class ObservedFailureRate {
  private static final double DAY_MS = 86_400e3;

  private int failures;
  private double recoveryMs;
  private double rankDays;
  private double ranks; // of the group at this place of the events
  private long atMillis;

  private ObservedFailureRate() {}

  /** Returns the failure rate over all of these runs, live or ended. */
  public static ObservedFailureRate of(List<RunFolder> runs) throws IOException {
    var seen = new ObservedFailureRate();
    for (var run : runs) {
      seen.ranks = 0;
      new EventTail(run.events()).readAll(seen::read);
      var history = new SampleLog(run.history()).read();
      if (!history.isEmpty()) {
        seen.until(history.getLast().atEpochMillis());
      }
    }
    return seen;
  }

  private void read(Event event) {
    if (event.topic().equals("master.resumed")) {
      atMillis = event.atEpochMillis(); // how long ranks ran without a master is unknown
    }
    until(event.atEpochMillis());
    switch (event.topic()) {
      case "generation.formed" -> ranks = number(event, "workers");
      case "generation.revoked", "job.ending" -> ranks = 0;
      case "recovery.done" -> {
        failures++;
        recoveryMs += number(event, "totalMs");
      }
      default -> {} // only time passes
    }
  }

  private void until(long millis) {
    rankDays += ranks * Math.max(0, millis - atMillis) / DAY_MS;
    atMillis = millis;
  }

  private static double number(Event event, String field) {
    return event.fields().get(field) instanceof Number value ? value.doubleValue() : 0;
  }

  /** Before the first failure: the published rate, which falls with each day without one. */
  public double perGpuDay() {
    return failures == 0 || rankDays == 0
        ? 1 / (rankDays + 1 / FailureForecast.FAILURES_PER_GPU_DAY)
        : failures / rankDays;
  }

  /** For people. */
  public String words() {
    var seen =
        String.format(Locale.ROOT, "failures seen: %d in %.3g rank-days", failures, rankDays);
    return failures == 0
        ? seen
        : seen
            + String.format(
                Locale.ROOT, "; a recovery took %.3g s on average", recoveryMs / failures / 1e3);
  }
}
