package dev.muster.master.job;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.NodeProfile;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.Test;

class ProfileOffersTest {
  private static final NodeId TRAINS = new NodeId("a");
  private static final NodeId WAITS = new NodeId("b");
  private static final NodeProfile EARLY = new NodeProfile(1, 0, 0, 0, "{}");
  private static final NodeProfile LATER = new NodeProfile(1, 1, 1L << 30, 0, "{}");

  private final DrivenJob job = new DrivenJob(1, 1, 1).withSlots(1);

  private List<NodeProfile> offeredAfterBeats() {
    job.beats(TRAINS, new Generation(1), 10);
    job.beats(WAITS, Generation.NONE, 0);
    return job.sent(ToAgent.ExpectRanks.class).stream().map(ToAgent.ExpectRanks::profile).toList();
  }

  @Test
  void givenANodeWithoutRanks_whenTheGroupTrains_thenItGetsEachProfileOnce() {
    job.registers(TRAINS, 1);
    job.ready(new WorkerId(TRAINS, 0));
    job.registers(WAITS, 1);
    job.says(TRAINS, new ToMaster.Profiled(TRAINS, EARLY));
    job.beats(WAITS, Generation.NONE, 0);
    assertThat(job.sent(ToAgent.ExpectRanks.class)).as("while the group starts").isEmpty();
    job.trains(10);
    assertThat(offeredAfterBeats()).containsExactly(EARLY);
    assertThat(offeredAfterBeats()).containsExactly(EARLY);
    job.says(TRAINS, new ToMaster.Profiled(TRAINS, LATER));
    assertThat(offeredAfterBeats()).containsExactly(EARLY, LATER);
    assertThat(job.differentInReplay()).isEmpty();
  }
}
