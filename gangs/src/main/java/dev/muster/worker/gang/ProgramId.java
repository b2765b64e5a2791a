package dev.muster.worker.gang;

import dev.muster.protocol.PeerId;

/**
 * Which program is meant.
 *
 * @param number grows with each program of the client
 */
public record ProgramId(PeerId client, long number) implements Comparable<ProgramId> {
  @Override
  public int compareTo(ProgramId other) {
    int byClient = client.compareTo(other.client);
    return byClient != 0 ? byClient : Long.compare(number, other.number);
  }

  @Override
  public String toString() {
    return client.name() + "/" + number;
  }
}
