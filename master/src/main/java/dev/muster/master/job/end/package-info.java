/**
 * How a job ends: the restart budget and backoff, the decision to end, the final results, the
 * shutdown of workers, and the exit code.
 */
package dev.muster.master.job.end;
