package dev.muster.worker.gang.threads;

/** Where the hosts of islands live. */
public enum Hosts {
  /** In this JVM; a device is one of its threads. */
  THREADS,

  /**
   * Each in a process of its own on this machine, with the class path, properties and memory limits
   * of this JVM; a device is a thread there. The process ends with this one.
   *
   * <p>What a {@link StageWork} has captured and what it returns travels as a copy: numbers, text,
   * arrays, collections, enums and serializable records.
   */
  PROCESSES
}
