/**
 * The serializer for snapshots of the job's core, and the reader of the journal files of earlier
 * releases. The journal itself is in the module {@code raft}.
 */
package dev.muster.master.journal;
