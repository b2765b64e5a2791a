package dev.muster.protocol.message;

import java.util.Arrays;

/** What the masters of one run say to each other. */
public sealed interface ToMasters extends Message {
  /** What is said. */
  enum Subject {
    /** A ping without payload; the other end answers with a ping. */
    LIFE,
    /** A message about the masters' replicated log. */
    LOG,
    /** The leader's reports, in the JSON of the run folder. */
    EVENT,
    PROGRESS,
    RESULT,
    /** A request to stop the job; carries the reason. */
    STOP,
    /** A request for a checkpoint; carries the reason. */
    CHECKPOINT,
    /** A request to replace a worker; carries its id and, on the next line, the reason. */
    REPLACE,
    /** A request to drain a node; carries its id and, on the next line, the reason. */
    DRAIN,
    /** A request for a worker's output, in JSON. */
    OUTPUT_WANTED,
    /** A piece of a worker's output, in JSON. */
    OUTPUT,
    /** A request to change the join tokens, in JSON. */
    TOKENS,
    /** Where the sender stands in the masters' Pekko Cluster, in JSON. */
    CLUSTER
  }

  /**
   * A part of what is said, as much as one frame holds.
   *
   * @param last the whole is there
   */
  record Part(Subject subject, boolean last, byte[] bytes) implements ToMasters {
    @Override
    public boolean equals(Object other) {
      return other instanceof Part part
          && subject == part.subject
          && last == part.last
          && Arrays.equals(bytes, part.bytes);
    }

    @Override
    public int hashCode() {
      return Arrays.hashCode(bytes);
    }

    @Override
    public String toString() {
      return "Part[" + subject + " bytes=" + bytes.length + "]";
    }
  }
}
