package dev.muster.simulator.check;

import dev.muster.protocol.message.ToAgent;
import dev.muster.simulator.checkpoint.Part;
import dev.muster.simulator.checkpoint.SharedStorage;
import dev.muster.simulator.checkpoint.StateId;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** A committed checkpoint holds every shard of the one state that it is named after. */
final class CheckpointsComplete extends Invariant {
  /** A group that has made no step saves the state that it has restored, under its own name. */
  private final Map<StateId, StateId> restoredAs = new HashMap<>();

  @Override
  public void restored(long nowNs, ToAgent.Form form, List<List<Part>> byRank) {
    var name = new StateId(form.group().generation().number(), form.startStep());
    byRank.stream()
        .flatMap(List::stream)
        .findFirst()
        .ifPresent(part -> restoredAs.put(name, part.state()));
  }

  @Override
  public void checkpointed(long nowNs, SharedStorage.Checkpoint checkpoint) {
    var name = new StateId(checkpoint.generation(), checkpoint.step());
    var named = restoredAs.getOrDefault(name, name);
    int shards = checkpoint.parts().size();
    for (int shard = 0; shard < shards; shard++) {
      var expected = new Part(named, shard, shards);
      if (!expected.equals(checkpoint.parts().get(shard))) {
        violated(
            nowNs,
            "a checkpoint is not what it is named after: expected=%s actual=%s"
                .formatted(expected, checkpoint.parts().get(shard)));
      }
    }
  }
}
