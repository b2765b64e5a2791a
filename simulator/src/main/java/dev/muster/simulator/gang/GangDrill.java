package dev.muster.simulator.gang;

import dev.muster.worker.gang.Program;
import java.util.List;
import java.util.Map;

/**
 * Clients that share islands of devices: what they compute, what fails, and what is expected.
 *
 * @param horizonNs how long the clients go on
 * @param islands by name
 */
public record GangDrill(
    String name,
    long horizonNs,
    Map<String, Size> islands,
    List<Client> clients,
    Costs costs,
    List<HostDown> faults,
    Expect expect,
    List<Long> seeds) {
  /**
   * Size of an island.
   *
   * @param devices devices per host
   */
  public record Size(int hosts, int devices) {
    /** Returns the number of devices in the whole island. */
    public int all() {
      return hosts * devices;
    }
  }

  /**
   * A client that has its program computed again and again.
   *
   * @param ahead how many of them it has submitted that are not over
   * @param programs after how many it stops, if the time is not over before
   * @param computeNs the compute time of each stage
   */
  public record Client(
      String name, int share, int ahead, long programs, Program program, List<Long> computeNs) {}

  /**
   * What messages and hosts take.
   *
   * @param sendNs the sender's time per message
   * @param receiveNs the receiver's time per message
   * @param prepareNs until a host has memory and code for a gang
   * @param transferNs until results are on the devices of another stage
   * @param noticeNs until the scheduler knows that a host is gone
   */
  public record Costs(
      long sendNs, long receiveNs, long prepareNs, long transferNs, long noticeNs) {}

  /** A host dies and does not come back. */
  public record HostDown(long atNs, String island, int host) {}

  /**
   * What has to come out; that nothing waits for ever and all devices keep one order is always
   * expected.
   *
   * @param computing the minimum share of all devices' time that is spent computing
   * @param sharesWithin how far a client's part of the time may be off, as a share of it; below 0:
   *     any
   */
  public record Expect(double computing, double sharesWithin) {}

  /** Copies all lists. */
  public GangDrill {
    islands = Map.copyOf(islands);
    clients = List.copyOf(clients);
    faults = List.copyOf(faults);
    seeds = List.copyOf(seeds);
  }
}
