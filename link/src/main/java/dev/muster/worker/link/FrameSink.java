package dev.muster.worker.link;

import java.time.Duration;

/** The sending side of a link's connection. Any thread may call. */
interface FrameSink {
  /** How long a peer has to take what was queued before the close. */
  Duration LINGER = Duration.ofSeconds(1);

  /** Queues a frame, or returns false if the queue is full. After the end it is dropped. */
  boolean offer(byte[] frame);

  /** Describes the queue and its limits. */
  String full();

  /** Sends what is queued, then closes the connection. */
  void complete();

  /** Closes the connection at once. */
  void abort();
}
