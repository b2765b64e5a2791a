/**
 * Decides from which state a group resumes. {@link dev.muster.master.job.resume.ResumeRule} is the
 * rule, and {@link dev.muster.master.job.resume.StateChoice} applies it to the ledger and to the
 * loads that have failed. A script shows only at the beginning of its training what it can load, so
 * its ranks then report their findings, and wait for the decision.
 */
package dev.muster.master.job.resume;
