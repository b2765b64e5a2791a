package dev.muster.cli.rendezvous;

import dev.muster.cli.FilePrivacy;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/**
 * A run that has succeeded while its location was full or read-only. Only the run folders of its
 * masters have the result, so the same command would train again.
 */
public final class UnrecordedSuccess {
  private UnrecordedSuccess() {}

  /**
   * Returns the record with the success that a run folder below {@code runs/NAME} has, and stores
   * it for the other hosts.
   */
  public static RunRecord addTo(RunRecord record, RendezvousStore signed, Path home)
      throws IOException {
    if (record.outcome() != null) {
      return record;
    }
    for (var folder : new RunPointer(record.name(), signed.place()).nodeFolders(home)) {
      boolean isOwn =
          Files.exists(folder.journalOfRound(record.round().number()))
              && Files.isReadable(folder.runId())
              && FilePrivacy.here().tampering(folder.root()).isEmpty()
              && Files.readString(folder.runId()).equals(record.id());
      var result = isOwn ? RunFiles.read(folder.result(), Result.class).orElse(null) : null;
      if (result != null && result.state() == RunState.SUCCEEDED) {
        var node = folder.root().getParent().getFileName().toString();
        var outcome = new Outcome(result.exitCode(), node, result);
        var ended = record.next(record.attempt(), record.round(), outcome);
        try {
          signed.propose(ended);
        } catch (IOException stillUnwritable) {
          // The next start on this host tries again.
        }
        return ended;
      }
    }
    return record;
  }
}
