package dev.muster.worker.gang.line;

import dev.muster.protocol.WorkerId;
import dev.muster.worker.gang.GangCommand;
import dev.muster.worker.gang.ProgramId;
import java.util.List;

/**
 * What a controller, an agent that hosts gangs and its devices tell each other, beside the messages
 * of {@link HostConnectionMessage}.
 */
public sealed interface AgentMessage {
  /**
   * To an agent: it is a host from now on, and forgets all earlier programs.
   *
   * @param session tells this request from earlier ones
   * @param controller HOST:PORT of the controller's bulk server
   */
  record Open(long session, String island, int number, List<WorkerId> devices, String controller)
      implements AgentMessage {}

  /** Answers {@link Open} with HOST:PORT of the bulk server that has the host's large values. */
  record Opened(long session, String address) implements AgentMessage {}

  /** To the controller: the agent's part has failed, and it follows no more orders. */
  record Broken(String why) implements AgentMessage {}

  /** To an agent: the bulk server that has each rank's large value. Comes before the inputs. */
  record Holders(ProgramId program, int stage, List<String> addresses) implements AgentMessage {}

  /** To an agent: transfers from this bulk server will never complete. */
  record PeerLost(String address) implements AgentMessage {}

  /** To a device: computes its part after all earlier ones. The part has the device's own rank. */
  record Compute(GangCommand order) implements AgentMessage {}

  /** To a device: the program has ended, so it stops waiting within it. */
  record Cancel(GangCommand order) implements AgentMessage {}

  /** From a device: asks where the other devices of its gang are. */
  record Locate(ProgramId program, int stage) implements AgentMessage {}

  /**
   * Answers {@link Locate}.
   *
   * @param leaders HOST:PORT of the lowest rank of each host
   * @param hostOf each rank's index into the leaders
   */
  record Located(ProgramId program, int stage, List<String> leaders, List<Integer> hostOf)
      implements AgentMessage {}
}
