package dev.muster.simulator.masters;

import dev.muster.protocol.NodeId;

/**
 * A connection from an agent to one master process. Either end may consider it open when the other
 * does not.
 */
record Connection(
    AgentLink client, MasterProcess server, SimulatedStream up, SimulatedStream down) {
  NodeId node() {
    return client.node().id();
  }

  /** Whether the agent still uses it. */
  boolean current() {
    return client.connection() == this;
  }

  void flush() {
    up.flush();
    down.flush();
  }

  /** Nothing more arrives at either end. */
  void close() {
    up.close();
    down.close();
  }
}
