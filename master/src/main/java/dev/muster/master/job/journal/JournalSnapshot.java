package dev.muster.master.job.journal;

/**
 * What a job has come to at one place of its journal: entries before it are needless. It is there
 * twice, since only the version that wrote the state can read it; another one goes on from what is
 * said in short, which is enough for a job whose processes are gone.
 *
 * @param carried a {@code JobEvent.Carried}
 * @param state the serialized state of the job's core
 */
public record JournalSnapshot(JournalEntry carried, byte[] state) {}
