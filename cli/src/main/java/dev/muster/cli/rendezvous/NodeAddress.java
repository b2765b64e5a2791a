package dev.muster.cli.rendezvous;

import dev.muster.worker.link.OwnAddress;

/**
 * One {@code muster run} process of a named run, and where the others reach it.
 *
 * @param name the node's name, which a later process may take over
 * @param instance random, so that a process is never mistaken for an earlier one at its address
 * @param launch the scheduler's name for the start of the job that it belongs to, or empty
 * @param host an IP address
 * @param probePort where the process answers probes
 * @param masterPort where its master listens while the node holds a seat
 */
public record NodeAddress(
    String name, String instance, String launch, String host, int probePort, int masterPort) {

  /** Returns the address of the node's master as IP:PORT. */
  public String master() {
    return OwnAddress.text(host, masterPort);
  }
}
