/** A job's configuration: {@link JobSpec}, and a reader that reports all errors at once. */
package dev.muster.protocol.job;
