package dev.muster.worker.gang.threads;

import dev.muster.collectives.Communicator;
import dev.muster.collectives.GroupRevokedException;
import dev.muster.collectives.Groups;
import dev.muster.collectives.hosts.Endpoint;
import dev.muster.collectives.hosts.HostGroups;
import dev.muster.collectives.hosts.Limits;
import dev.muster.collectives.hosts.Placement;
import dev.muster.collectives.shared.SharedMemoryGroups;
import dev.muster.worker.gang.GangCommand;
import dev.muster.worker.gang.line.AgentMessage;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * The groups of one program on a device of an agent. Only a device that forms a group with other
 * hosts asks the controller where they are.
 */
final class GroupsAcrossHosts implements StageGroups {
  private final Groups local = new SharedMemoryGroups().unrecorded();
  private final Path folder;
  private final Endpoint endpoint;
  private final Consumer<Object> agent;
  private final Map<Integer, AgentMessage.Located> answers = new HashMap<>(); // by stage
  private Runnable revoking = () -> {}; // of the newest group
  private String revokedBecause; // null while the program runs

  GroupsAcrossHosts(Path folder, Endpoint endpoint, Consumer<Object> agent) {
    this.folder = folder;
    this.endpoint = endpoint;
    this.agent = agent;
  }

  @Override
  public Communicator join(GangCommand order, int rank) {
    var name = "program-" + folder.getFileName();
    var spec = StageGroups.spec(folder, name, order.stage(), order.size());
    var groups = spansHosts(order) ? across(order, rank) : local;
    synchronized (this) {
      requireRunning();
      revoking =
          () -> {
            try (var monitor = groups.monitor(spec)) {
              monitor.tryRevoke(revokedBecause);
            }
          };
    }
    return groups.join(spec, rank);
  }

  private static boolean spansHosts(GangCommand order) {
    return order.part().count() < order.size();
  }

  private synchronized Groups across(GangCommand order, int rank) {
    agent.accept(new AgentMessage.Locate(order.program(), order.stage()));
    while (!answers.containsKey(order.stage())) {
      requireRunning();
      try {
        wait();
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new ProgramLostException("the device was interrupted");
      }
    }
    var located = answers.get(order.stage());
    var names = IntStream.range(0, located.leaders().size()).mapToObj(at -> "host-" + at).toList();
    var placement = Placement.of(names, located.leaders(), located.hostOf());
    var own = names.get(located.hostOf().get(rank));
    return new HostGroups(local, own, endpoint, _ -> placement, Limits.DEFAULT);
  }

  synchronized void located(AgentMessage.Located answer) {
    answers.put(answer.stage(), answer);
    notifyAll();
  }

  private void requireRunning() {
    if (revokedBecause != null) {
      throw new ProgramLostException(revokedBecause);
    }
  }

  /** A host that leaves ends the group for all, so each waits until the others are done too. */
  @Override
  public void finish(GangCommand order, Communicator group) {
    try {
      if (spansHosts(order)) {
        group.agree(group.committedStep() + 1);
      }
    } catch (GroupRevokedException ended) {
      // This device has its result, and one that lacks its own fails by itself.
    }
  }

  @Override
  public synchronized void revoke(String why) {
    revokedBecause = why;
    notifyAll();
    revoking.run();
  }
}
