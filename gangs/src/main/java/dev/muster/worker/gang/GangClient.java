package dev.muster.worker.gang;

import dev.muster.protocol.PeerId;
import dev.muster.protocol.core.Core;
import dev.muster.protocol.core.Effects;
import dev.muster.worker.gang.GangMessage.ToClient;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/** Sends each island its part of a program, and knows when all of them are done. */
public final class GangClient implements Core<ToClient> {
  private final PeerId self;
  private final int share;
  private final Map<Long, Set<String>> running = new HashMap<>(); // islands that are not done

  /**
   * One client.
   *
   * @param share the client's share of each island's time, relative to those of other clients
   */
  public GangClient(PeerId self, int share) {
    this.self = self;
    this.share = share;
  }

  @Override
  public void on(ToClient event, Effects<ToClient> fx) {
    switch (event) {
      case GangMessage.Run run -> run(run, fx);
      case GangMessage.Finished done -> finished(done, fx);
      case GangMessage.Lost lost -> lost.programs().forEach(id -> over(id, lost.why(), fx));
    }
  }

  private void run(GangMessage.Run run, Effects<ToClient> fx) {
    var parts = run.program().parts(new ProgramId(self, run.number()));
    running.put(run.number(), new TreeSet<>(parts.keySet()));
    parts.forEach((island, part) ->
        fx.perform(
            new GangAction.Tell(GangMessage.island(island), new GangMessage.Submit(part, share))));
  }

  private void finished(GangMessage.Finished done, Effects<ToClient> fx) {
    long number = done.program().number();
    var left = running.get(number);
    if (left != null && left.remove(done.island()) && left.isEmpty()) {
      running.remove(number);
      fx.perform(new GangAction.Over(number, Optional.empty()));
    }
  }

  /** Two islands may lose it at the same time: the first to say so is heard. */
  private void over(ProgramId id, String why, Effects<ToClient> fx) {
    if (running.remove(id.number()) != null) {
      fx.perform(new GangAction.Over(id.number(), Optional.of(why)));
    }
  }
}
