package dev.muster.simulator.cluster;

import dev.muster.protocol.Group;
import dev.muster.protocol.Member;
import dev.muster.protocol.message.ToMaster.Snapshot;
import dev.muster.simulator.checkpoint.HostMemory.Buffer;
import dev.muster.simulator.checkpoint.StateId;
import java.util.ArrayList;
import java.util.List;

/**
 * The saved states that a group can load for certain, as the world knows them. A state that needs a
 * fetch is left out, because a link may fail, and so is a state of which any copy is damaged.
 */
final class SoundStates {
  private SoundStates() {}

  /** Each state is named by the generation that has saved it. */
  static List<StateId> of(Cluster cluster, Group group) {
    var sound = new ArrayList<StateId>();
    cluster.storage().all().stream()
        .filter(checkpoint -> !checkpoint.damaged())
        .forEach(checkpoint -> sound.add(new StateId(checkpoint.generation(), checkpoint.step())));
    cluster.node(group.nodes().getFirst()).memory().census().stream()
        .filter(header -> isWhole(cluster, group, header))
        .forEach(header -> sound.add(new StateId(header.generation().number(), header.step())));
    return sound;
  }

  private static boolean isWhole(Cluster cluster, Group group, Snapshot header) {
    long savedBy = header.generation().number();
    boolean isDamaged =
        cluster.nodes().stream()
            .flatMap(node -> node.memory().find(savedBy, header.step()).stream())
            .anyMatch(Buffer::damaged);
    if (isDamaged || !cluster.saving().sharded()) {
      return !isDamaged;
    }
    return header.shards() == group.worldSize()
        && group.members().stream().allMatch(member -> hasOwn(cluster, member, header));
  }

  private static boolean hasOwn(Cluster cluster, Member member, Snapshot header) {
    var own = new Snapshot(header.generation(), header.step(), member.rank(), header.shards());
    return cluster.node(member.worker().node()).memory().census().contains(own);
  }
}
