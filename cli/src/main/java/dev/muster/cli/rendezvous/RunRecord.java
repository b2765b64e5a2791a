package dev.muster.cli.rendezvous;

import com.fasterxml.jackson.annotation.JsonProperty;
import dev.muster.protocol.job.Revision;
import java.util.Map;

/**
 * Everything that the nodes of a named run agree on. A node changes it by creating the file of the
 * next version, which only one node can do.
 *
 * @param version from 1
 * @param id random; it distinguishes this run from an earlier one of the same name
 * @param job the settings that make it this job and no other
 * @param firstWorkers the world size of the first attempt
 * @param outcome null unless the newest attempt has ended
 * @param revision the newest reload that a seat holder has seen
 */
public record RunRecord(
    long version,
    String name,
    String id,
    Map<String, String> job,
    int firstWorkers,
    Attempt attempt,
    @JsonProperty("epoch") Round round,
    Outcome outcome,
    Revision revision) {

  /** Records of released versions have no revision. */
  public RunRecord {
    revision = revision == null ? Revision.NONE : revision;
  }

  /** Returns the same content as the version that follows another. */
  RunRecord after(long other) {
    return new RunRecord(other + 1, name, id, job, firstWorkers, attempt, round, outcome, revision);
  }

  RunRecord revised(Revision newer) {
    return new RunRecord(version + 1, name, id, job, firstWorkers, attempt, round, outcome, newer);
  }

  /** Returns this version with a new id, so that no node knows the run from before. */
  RunRecord renewed(String newId, Revision newest) {
    return new RunRecord(version, name, newId, job, firstWorkers, attempt, round, outcome, newest);
  }

  /** Returns the next version, in which the user has changed the job. */
  RunRecord changed(Map<String, String> newJob, Revision newest) {
    return new RunRecord(
        version + 1, name, id, newJob, firstWorkers, attempt, round, outcome, newest);
  }

  RunRecord next(Attempt nextAttempt, Round nextRound, Outcome nextOutcome) {
    return new RunRecord(
        version + 1, name, id, job, firstWorkers, nextAttempt, nextRound, nextOutcome, revision);
  }
}
