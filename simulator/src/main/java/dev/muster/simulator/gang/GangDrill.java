package dev.muster.simulator.gang;

import dev.muster.worker.gang.Program;
import java.util.List;
import java.util.Map;

/**
 * Clients that share islands of devices: what they compute, what fails, and what is expected.
 *
 * @param horizonNs how long the clients run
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
   * @param ahead how many unfinished programs the client may have submitted
   * @param programs the number of programs after which the client stops, unless the time ends first
   * @param computeNs the compute time of each stage
   */
  public record Client(
      String name, int share, int ahead, long programs, Program program, List<Long> computeNs) {}

  /**
   * The time that messages and hosts take.
   *
   * @param sendNs the sender's time per message
   * @param receiveNs the receiver's time per message
   * @param prepareNs the time until a host has memory and code for a gang
   * @param transferNs the time until results are on the devices of another stage
   * @param noticeNs the time until the scheduler knows that a host is gone
   */
  public record Costs(
      long sendNs, long receiveNs, long prepareNs, long transferNs, long noticeNs) {}

  /** A host dies and does not come back. */
  public record HostDown(long atNs, String island, int host) {}

  /**
   * The expected results. Every drill also expects that nothing waits forever, and that all devices
   * keep one order.
   *
   * @param computing the minimum share of all devices' time that is spent computing
   * @param sharesWithin how far a client's share of the time may be off, relative to that share;
   *     below 0: any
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
