package dev.muster.worker.gang;

import dev.muster.protocol.PeerId;
import java.util.List;

/** What clients, islands and hosts tell each other; each kind is also what its core handles. */
public sealed interface GangMessage {
  /** For the scheduler of an island. */
  sealed interface ToIsland extends GangMessage {}

  /** For a host of an island. */
  sealed interface ToHost extends GangMessage {}

  /** For a client. */
  sealed interface ToClient extends GangMessage {}

  /**
   * A client wants this computed.
   *
   * @param share the client's share of the island's time, relative to those of other clients
   */
  record Submit(SubGraph part, int share) implements ToIsland {}

  /** A stage on another island has its place in the order there, so its result is sure to come. */
  record Placed(ProgramId program, int stage) implements ToIsland {}

  /**
   * A host's devices have computed their part.
   *
   * @param ns what it took of their time
   */
  record Done(int host, long order, long ns) implements ToIsland {}

  /** A device could not compute its part. */
  record Broke(int host, long order, String why) implements ToIsland {}

  /** A host is gone, and its devices with it. */
  record HostLost(int host) implements ToIsland {}

  /** A lost host has devices again, which know of no earlier order. */
  record HostBack(int host) implements ToIsland {}

  /** Answers {@link HostBack}: the orders after this one are for the new devices. */
  record Admitted() implements ToHost {}

  /** The program ended elsewhere; its client knows. */
  record Abandon(ProgramId program) implements ToIsland {}

  /** Gangs that come next, in the order of the island. */
  record Orders(List<GangCommand> orders) implements ToHost {}

  /** Nothing of these programs is computed any more. */
  record Drop(List<ProgramId> programs) implements ToHost {}

  /** The host itself says: memory, code and inputs of a gang are there. */
  record Ready(long order) implements ToHost {}

  /** The host itself says: a device has computed its part. */
  record Ended(long order, long ns) implements ToHost {}

  /** The host itself says: a device could not compute its part. */
  record Failed(long order, String why) implements ToHost {}

  /** The client's user wants this computed. */
  record Run(long number, Program program) implements ToClient {}

  /** All stages that an island had of a program are computed. */
  record Finished(ProgramId program, String island) implements ToClient {}

  /** These programs ended early, all for one reason. */
  record Lost(List<ProgramId> programs, String why) implements ToClient {}

  /** Address of an island's scheduler. */
  static PeerId island(String name) {
    return new PeerId("island:" + name);
  }

  /** Address of one host of an island. */
  static PeerId host(String island, int host) {
    return new PeerId("host:" + island + "/" + host);
  }

  /** Address of a client. */
  static PeerId client(String name) {
    return new PeerId("client:" + name);
  }
}
