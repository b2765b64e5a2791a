package dev.muster.master.wiring;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.DrivenJob;
import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.state.JobConfig;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.virtual.VirtualEffects;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.ForwardingEffects;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.Test;

/** The journal of a command that an earlier release began, without stand-ins. */
class JobJournalReplayTest {
  private static final NodeId NODE = new NodeId("a");
  private static final Generation THIRD = new Generation(3);
  private static final JobConfig CONFIG = DrivenJob.plain(1, 1);
  private static final JobEvent REGISTERS =
      new JobEvent.FromAgent(
          NODE, new ToMaster.Register(NODE, 1, "host", 1, Generation.NONE, List.of()));
  private static final List<JobEvent> EARLIER =
      List.of(
          new JobEvent.Started(1, false, 0, false),
          REGISTERS,
          new JobEvent.Durable(THIRD),
          new JobEvent.FromAgent(NODE, new ToMaster.CheckpointCommitted(NODE, THIRD, 40, "")));

  private static JobJournalReplay readEarlier() {
    var reading = new JobJournalReplay(CONFIG);
    EARLIER.forEach(event -> reading.read(new JournalEntry(0, event, List.of())));
    return reading;
  }

  @Test
  void givenEarlierJournal_thenItsGenerationAndItsCheckpointsCount() {
    var fx =
        new ForwardingEffects<JobEvent>() {
          @Override
          public void persist(Object entry, JobEvent done) {}
        };
    fx.over(new VirtualEffects<>());

    var carried = (JobEvent.Carried) readEarlier().job().carryForward(fx).orElseThrow().event();

    assertThat(carried.generation()).isEqualTo(THIRD);
    assertThat(carried.stored()).containsExactly(new ToMaster.Stored(THIRD, 40));
  }

  @Test
  void givenMasterThatHasContinuedIt_whenItFails_thenTheNextOneKnowsItsGroup() {
    var first = readEarlier().job();
    var reading = readEarlier();
    var ready = new ToMaster.WorkerReady(new WorkerId(NODE, 0), 0, "", false, "");
    for (var event :
        List.of(
            new JobEvent.Started(2, true, 0, false),
            REGISTERS,
            new JobEvent.FromAgent(NODE, ready))) {
      var decisions = first.replay(new JournalEntry(0, event, List.of())).decisions();
      reading.read(new JournalEntry(0, event, decisions));
    }

    var durable = new JournalEntry(0, new JobEvent.Durable(THIRD.next()), List.of());

    assertThat(reading.job().replay(durable).decisions())
        .anyMatch(decision -> decision.contains("opens the store of generation 4"));
  }
}
