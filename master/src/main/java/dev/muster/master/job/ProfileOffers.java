package dev.muster.master.job;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Node;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.NodeProfile;
import dev.muster.protocol.message.ToAgent;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;

/**
 * Passes the profile of a node that trains to the nodes outside the group, which then prepare to
 * replace it. Offers travel with the answers to heartbeats, and the journal does not hold them.
 */
final class ProfileOffers {
  private final JobView job;
  private final AgentCommands orders;

  /** When each node that has the newest profile registered; a new agent needs the profile again. */
  private final Map<NodeId, Long> informed = new HashMap<>();

  private NodeProfile newest; // null until a node has sent one

  ProfileOffers(JobView job, AgentCommands orders) {
    this.job = job;
    this.orders = orders;
  }

  void reported(NodeProfile profile) {
    newest = profile;
    informed.clear();
  }

  /** A node that joins during a recovery gets ranks at once, and needs its cores for them. */
  void passOn(Node node, Effects<JobEvent> fx) {
    if (newest == null || job.phase() != Phase.TRAINING || job.group().spans(node.id)) {
      return;
    }
    if (!Objects.equals(informed.put(node.id, node.registeredNs()), node.registeredNs())) {
      orders.send(node, new ToAgent.ExpectRanks(newest), fx);
    }
  }
}
