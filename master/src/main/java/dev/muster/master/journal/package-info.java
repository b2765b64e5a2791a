/**
 * Storage for the journal: an H2 file with its plugin for Pekko Persistence, the interface of a
 * replicated log ({@link SharedLog}), and the serializer for snapshots of the job's core.
 */
package dev.muster.master.journal;
