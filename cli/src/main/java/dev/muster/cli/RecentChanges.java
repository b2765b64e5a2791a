package dev.muster.cli;

import dev.muster.protocol.run.ExitCode;
import dev.muster.protocol.run.Result;
import dev.muster.state.storage.ChangeLog;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;

/**
 * Names the user's changes since the saved step in the summary of a run that has ended with 93,
 * since such a change is the usual reason why the saved state does not fit. The result itself does
 * not have the changes, because a script's arguments may be secrets.
 */
public final class RecentChanges {
  private RecentChanges() {}

  /**
   * Returns the summary with a line for each such change below its headline.
   *
   * @param run the run's folder, or its checkpoint location
   */
  public static List<String> addTo(List<String> summary, Result result, String run) {
    if (result.exitCode() != ExitCode.DO_NOT_REQUEUE) {
      return summary;
    }
    var lines = new ArrayList<>(summary);
    lines.addAll(
        1,
        changesOf(run).stream()
            .filter(change -> change.step() == result.checkpointStep())
            .map(RecentChanges::line)
            .toList());
    return lines;
  }

  private static List<ChangeLog.Change> changesOf(String run) {
    try {
      var history = CheckpointFolder.of(run).history();
      return history.isEmpty() ? List.of() : history.get().list();
    } catch (IOException | UserError unreadable) {
      return List.of(); // The storage may be the cause of the exit, which the summary then names.
    }
  }

  private static String line(ChangeLog.Change change) {
    return "  changed             after step %d: %s"
        .formatted(change.step(), change.text().replaceAll("\\p{C}", "?"));
  }
}
