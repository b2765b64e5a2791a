/**
 * The job's state and events, and what several components share. {@link JobView} reads the state,
 * and {@link JobState} changes it.
 */
package dev.muster.master.job.state;
