package dev.muster.worker.link;

import dev.muster.protocol.NodeId;
import dev.muster.worker.actor.Transport;

/** The links of a master's agents, by node. */
public interface NodeLinks extends Transport {
  /** Closes the node's link, if it has one; its agent connects and registers anew. */
  void disconnect(NodeId node, String reason);
}
