package dev.muster.worker.agent;

import static dev.muster.worker.agent.AgentFixture.worker;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.ExitEvidence;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The rank on GPU 1, which has 80 GiB, is replaced. */
class GpuHandoverTest {
  private final AgentFixture agent = new AgentFixture();
  private boolean exclusive;

  private void read(long gib, boolean requested) {
    var memory = new GpuMemory(gib << 30, (80 - gib) << 30, exclusive);
    agent.on(new AgentEvent.GpuMemoryRead("b", Optional.of(memory), requested));
  }

  private void start(int idle) {
    agent.gpus = JobSpec.Gpus.NCCL;
    read(idle, false);
    var gpus = List.of(new GpuStatus(0, "a", "", false, 0), new GpuStatus(1, "b", "", false, 0));
    agent.on(new AgentEvent.GpusChecked(gpus, null)).welcomed();
  }

  private void dies(int number) {
    agent.on(new AgentEvent.WorkerEnded(worker(number), Exit.signal(9), 0, 0, ExitEvidence.NONE));
    agent.clear();
  }

  private void spareTakesOver(int idle, int training) {
    start(idle);
    agent.ready(4).running(2);
    assertThat(told()).isTrue();
    read(training, false);
    dies(1);
    agent.form(2, 0, 0, List.of(1), 0, 2);
  }

  private void restart() {
    agent.managed = false;
    start(0);
    launch(1);
    read(70, false);
    dies(1);
    launch(2);
    read(70, true);
  }

  private void launch(int number) {
    agent.standIns(number, number + 2, number);
  }

  private <A> List<A> performed(Class<A> type) {
    return agent.fx.performed.stream().filter(type::isInstance).map(type::cast).toList();
  }

  private List<AgentAction.LaunchProcess> startsOnSecondGpu() {
    return performed(AgentAction.LaunchProcess.class).stream()
        .filter(start -> start.place().localRank() == 1)
        .toList();
  }

  private boolean told() {
    return performed(AgentAction.Tell.class).stream()
        .anyMatch(tell -> tell.message() instanceof ToWorker.Form);
  }

  private void pass(int seconds) {
    for (int second = 0; second < seconds; second++) {
      agent.advanceMs(1_000).welcomed(); // renews the lease
    }
  }

  @ParameterizedTest
  @CsvSource({
    "0, 70, 0, false, true", // released
    "0, 70, 70, false, false",
    "0, 0, 70, false, false", // died before a periodic reading
    "0, 30, 30, false, true", // fits twice
    "0, 30, 30, true, false",
    "0, 79, 4, false, true", // contexts of other ranks
    "45, 79, 45, false, true", // another job
    "45, 79, 79, false, false",
  })
  void givenFirstReading_whenThereIsRoom_thenNoTimePasses(
      int idle, int training, int now, boolean exclusive, boolean room) {
    this.exclusive = exclusive;
    spareTakesOver(idle, training);
    read(now, true);
    assertThat(told()).isEqualTo(room);
    read(idle, true);
    assertThat(told()).isTrue();
    assertThat(performed(AgentAction.ShowNote.class)).isEmpty();
  }

  @Test
  void givenProcessThatCameLater_whenOnlyItsMemoryRemains_thenTheWaitIsShort() {
    spareTakesOver(0, 75);
    read(40, true);
    assertThat(told()).isFalse();
    pass(2);
    read(40, true);
    assertThat(told()).isTrue();
  }

  @Test
  void givenNoAnswer_whenHalfTheStartTimeoutHasPassed_thenTheRankStartsAndBothAreSaid() {
    spareTakesOver(0, 70);
    pass(29);
    assertThat(told()).isFalse();
    pass(1);
    assertThat(told()).isTrue();
    assertThat(performed(AgentAction.ReadGpuMemory.class)).hasSize(1);
    assertThat(performed(AgentAction.ShowNote.class)).hasSize(2);
  }

  @Test
  void givenWaitingSpare_whenItDies_thenTheNextOneWaitsToo() {
    spareTakesOver(0, 70);
    dies(2);
    agent.form(3, 0, 0, List.of(1), 0, 3);
    read(70, true);
    assertThat(told()).isFalse();
    read(0, true);
    assertThat(told()).isTrue();
  }

  @Test
  void givenRevokedGroup_whenTheMemoryIsReleased_thenNoMemberEntersIt() {
    spareTakesOver(0, 70);
    dies(0);
    read(0, true);
    assertThat(told()).isFalse();
  }

  @Test
  void givenRestart_whenTheMemoryIsReleased_thenTheProcessStarts() {
    restart();
    assertThat(startsOnSecondGpu()).isEmpty();
    read(0, true);
    assertThat(startsOnSecondGpu()).hasSize(1);
  }

  @Test
  void givenWaitingRestart_whenItIsKilled_thenItEndsWithoutProcess() {
    restart();
    agent.order(new ToAgent.Kill(worker(2), 1, "stop")).advanceMs(10);
    read(0, true);
    assertThat(startsOnSecondGpu()).isEmpty();
    assertThat(agent.sent(ToMaster.WorkerExited.class))
        .extracting(ToMaster.WorkerExited::worker)
        .containsExactly(worker(2));
  }
}
