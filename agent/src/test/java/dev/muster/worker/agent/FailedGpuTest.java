package dev.muster.worker.agent;

import static dev.muster.worker.agent.AgentFixture.NODE;
import static dev.muster.worker.agent.AgentFixture.worker;
import static dev.muster.worker.agent.AgentFixtures.workerEnded;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster.AssignedGpu;
import dev.muster.protocol.message.ToMaster.GpuTime;
import dev.muster.protocol.message.ToMaster.GpusAssigned;
import dev.muster.protocol.message.ToMaster.GpusChecked;
import dev.muster.protocol.message.ToMaster.GpusFailed;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** What an agent does when a GPU of its host fails. */
class FailedGpuTest {
  private final AgentFixture agent = new AgentFixture();

  @BeforeEach
  void useGpus() {
    agent.gpus = JobSpec.Gpus.NCCL;
  }

  private void fails(int failed, int of, boolean lost, String visible) {
    var gpus =
        IntStream.range(0, of)
            .mapToObj(n ->
                new GpuStatus(n, "GPU-" + n, n == failed ? "Xid 48" : "", lost && n == failed, 0))
            .toList();
    agent.on(new AgentEvent.GpusChecked(gpus, visible));
  }

  private <A> Stream<A> performed(Class<A> type) {
    return agent.fx.performed.stream().filter(type::isInstance).map(type::cast);
  }

  private List<WorkerId> killed() {
    return performed(AgentAction.Signal.class).map(AgentAction.Signal::worker).toList();
  }

  private List<Integer> devices() {
    return performed(AgentAction.Tell.class)
        .flatMap(t -> t.message() instanceof ToWorker.Form f ? Stream.of(f.device()) : Stream.of())
        .toList();
  }

  @Test
  void givenSpareAndFreeGpu_whenGpuFails_thenItsRankIsKilledAndTheSpareGetsTheFreeOne() {
    agent.welcomed().ready(3).running(2).clear();
    fails(1, 3, false, null);
    fails(1, 3, false, null);
    assertThat(killed()).containsExactly(worker(1));
    assertThat(agent.sent(GpusFailed.class))
        .containsExactly(new GpusFailed(NODE, "GPU 1 (Xid 48)", 2, List.of(worker(1))));
    agent.clear().form(2, 0, 0, List.of(1), 0, 2);
    assertThat(devices()).containsExactly(0, 2);
  }

  @Test
  void givenWorkerStartedAfterTheFailure_whenItJoins_thenItsDeviceCountsOnlySoundGpus() {
    agent.welcomed().ready(2).running(2);
    fails(1, 3, false, null);
    agent.clear().launchReady(2).form(2, 0, 0, List.of(1), 0, 2);
    assertThat(performed(AgentAction.LaunchProcess.class).findFirst().orElseThrow().gpus())
        .contains(List.of("GPU-0", "GPU-2"));
    assertThat(devices()).containsExactly(0, 1);
  }

  @Test
  void givenNoFreeGpu_whenTheMasterPlacesSpareThere_thenItIsKilledWithoutRank() {
    agent.welcomed().ready(3).running(2);
    fails(1, 2, false, null);
    agent.clear().form(2, 0, 0, List.of(1), 0, 2);
    assertThat(devices()).containsExactly(0);
    assertThat(killed()).containsExactly(worker(2));
  }

  @Test
  void givenSpare_whenGpuFallsOffTheBus_thenTheSpareIsKilledAndSoundRanksStay() {
    agent.welcomed().ready(3).running(2).clear();
    fails(2, 4, true, null);
    assertThat(killed()).containsExactly(worker(2));
  }

  @Test
  void givenVisibleDevices_whenGpusFail_thenOnlyThoseOfTheJobCount() {
    agent.welcomed().ready(2).running(2).clear();
    fails(1, 4, false, "3,GPU-2");
    assertThat(agent.sent(GpusFailed.class)).isEmpty();
    fails(3, 4, false, "3,GPU-2");
    assertThat(killed()).containsExactly(worker(0));
  }

  @Test
  void givenTrainerWithoutGpus_whenGpuFails_thenNothingHappens() {
    agent.gpus = JobSpec.Gpus.OFF;
    agent.welcomed().ready(2).running(2).clear();
    fails(1, 2, false, null);
    assertThat(killed()).isEmpty();
    assertThat(agent.sent(GpusFailed.class)).isEmpty();
  }

  @Test
  void givenFailureBeforeAnyMaster_whenWelcomed_thenEachMasterIsTold() {
    fails(0, 2, false, null);
    agent.welcomed(1).welcomed(2);
    assertThat(agent.sent(GpusFailed.class)).hasSize(2);
  }

  @Test
  void givenUnmanagedRanks_whenGpuFails_thenNoLocalRankMapsToIt() {
    agent.managed = false;
    agent.gpus = JobSpec.Gpus.OFF;
    agent.welcomed();
    agent.standIns(1, 0, 1);
    fails(0, 2, false, null);
    assertThat(performed(AgentAction.Signal.class))
        .containsExactly(
            new AgentAction.Signal(worker(0), AgentAction.Signal.Kind.KILL),
            new AgentAction.Signal(worker(1), AgentAction.Signal.Kind.TERM, 15));
    IntStream.of(0, 1)
        .forEach(n -> agent.on(workerEnded(worker(n), Exit.signal(9), agent.fx.nowNs(), 0)));
    agent.clear().standIns(2, 2, 3);
    assertThat(performed(AgentAction.LaunchProcess.class))
        .allSatisfy(launch -> assertThat(launch.gpus()).contains(List.of("GPU-1")));
    assertThat(killed()).startsWith(worker(3));
  }

  @Test
  void givenWrongMatmulInTheCheck_whenItIsReported_thenThatGpuGetsNoRank() {
    agent.welcomed().ready(3).running(2);
    fails(-1, 3, false, null);
    var times =
        IntStream.range(0, 3).mapToObj(n -> new GpuTime(n, "GPU-" + n, "H100", 1, n != 1)).toList();
    agent.clear().on(new AgentEvent.GpusTimed(new GpusChecked(NODE, times, 0)));
    assertThat(agent.sent(GpusFailed.class))
        .containsExactly(new GpusFailed(NODE, "GPU 1 (wrong results)", 2, List.of(worker(1))));
    assertThat(killed()).containsExactly(worker(1));
  }

  @Test
  void givenBarredGpu_whenTheDriverStillCallsItSound_thenItGetsNoRankAgain() {
    agent.welcomed().ready(3).running(2);
    fails(-1, 3, false, null);
    assertThat(agent.sent(GpusAssigned.class).getLast().gpus())
        .contains(new AssignedGpu(worker(1), 1, "GPU-1"));
    agent.clear().order(new ToAgent.BarGpus(List.of("GPU-1", "GPU-of-another-host")));
    fails(-1, 3, false, null);
    assertThat(agent.sent(GpusFailed.class))
        .containsExactly(new GpusFailed(NODE, "GPU 1 (wrong results)", 2, List.of(worker(1))));
    agent.clear().form(2, 0, 0, List.of(1), 0, 2);
    assertThat(devices()).containsExactly(0, 2);
    assertThat(agent.sent(GpusAssigned.class).getLast().gpus())
        .contains(new AssignedGpu(worker(2), 2, "GPU-2"));
  }
}
