package dev.muster.master.wiring;

import dev.muster.master.jmx.Operator.Answer;
import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.StoredJob;
import dev.muster.protocol.tls.Admissions;
import java.io.IOException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What an operator changes in the files of a run that always has one master. Each later master
 * reads the same files. Thread-safe.
 */
record FolderSettings(RunFolder folder) {
  private static final Logger LOG = LoggerFactory.getLogger(FolderSettings.class);

  /** Keeps a size that the job's core has accepted, and returns the answer for the operator. */
  Answer resized(Answer answer, int workers, int spares) {
    try {
      StoredJob.resize(folder, workers, spares);
      return answer;
    } catch (IOException | JobSpecException e) {
      LOG.warn("the size is not kept: file={}", folder.resized(), e);
      return new Answer(
          true, answer.text() + "; a restarted master would revert to the previous size");
    }
  }

  /** Withdraws the tokens in force, and makes a new token if asked to. */
  Answer replaceTokens(boolean rotate, String reason) {
    try {
      var admissions = Admissions.find(folder);
      if (admissions.isEmpty()) {
        return new Answer(false, "no other host can join this run: its master listens on loopback");
      }
      var done = "no new host can join";
      if (rotate) {
        admissions.get().rotate();
        done = "a new token is in force; " + ShellLine.muster("token", folder.run()) + " shows it";
      } else {
        admissions.get().withdraw();
      }
      LOG.info("tokens for hosts that join: {}: reason={}", done, reason);
      return new Answer(true, done);
    } catch (IOException e) {
      return new Answer(false, "the token stays as it was: " + e.getMessage());
    }
  }
}
