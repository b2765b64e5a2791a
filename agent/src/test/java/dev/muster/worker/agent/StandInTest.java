package dev.muster.worker.agent;

import static dev.muster.worker.agent.AgentFixture.MS;
import static dev.muster.worker.agent.AgentFixture.worker;
import static dev.muster.worker.agent.AgentFixtures.launchWorker;
import static dev.muster.worker.agent.AgentFixtures.workerEnded;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.tuple;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.ScriptStart;
import dev.muster.protocol.message.Retirement;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.worker.agent.AgentAction.Signal;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** An agent's reports to its master on behalf of processes that need their rank at their start. */
class StandInTest {
  private static final Generation THIRD = new Generation(3);
  private static final ToAgent.Halt REGROUP =
      new ToAgent.Halt(THIRD, true, ToAgent.Halt.UNKNOWN, List.of());
  private final AgentFixture agent = new AgentFixture();

  @BeforeEach
  void useStandIns() {
    agent.managed = false;
    agent.graceNs = JobSpec.SCRIPT_GRACE_NS;
  }

  private void starts() {
    agent.welcomed().standIns(3, 0, 1).clear();
  }

  private void exits(int number, Exit exit) {
    agent.on(workerEnded(worker(number), exit, agent.fx.nowNs(), 7));
  }

  /** Lets time pass with a lease that is renewed. */
  private void passes(long ms) {
    for (long left = ms; left > 0; left -= 1_000) {
      agent.advanceMs(Math.min(left, 1_000));
      agent.sent(ToMaster.Beat.class).stream()
          .reduce((_, last) -> last)
          .ifPresent(beat ->
              agent.order(new ToAgent.Lease(beat.nodes().getFirst().sequence(), THIRD, false)));
    }
  }

  private List<Signal.Kind> signals(int number) {
    return agent.fx.performed(Signal.class).stream()
        .filter(signal -> signal.worker().equals(worker(number)))
        .map(Signal::kind)
        .toList();
  }

  private List<Boolean> retirements() {
    return agent.sent(ToMaster.WorkerExited.class).stream()
        .map(exited -> Retirement.reason(exited).isPresent())
        .toList();
  }

  @Test
  void givenLaunch_thenItIsReadyWithoutProcess_untilItsGroupGivesItTorchrunsPlace() {
    agent.welcomed().order(launchWorker(worker(0))).order(launchWorker(worker(1)));
    assertThat(agent.sent(ToMaster.WorkerReady.class)).hasSize(2);
    assertThat(agent.fx.performed(AgentAction.LaunchProcess.class)).isEmpty();

    var other = new Member(new WorkerId(new NodeId("a"), 0), 0);
    var group =
        new Group(THIRD, List.of(other, new Member(worker(0), 1), new Member(worker(1), 2)));
    var form = new ToAgent.Form(group, 0, -1, List.of()).meeting(new ToAgent.Meeting(2, "a:1"));
    agent.order(form).order(form);

    assertThat(agent.fx.performed(AgentAction.LaunchProcess.class))
        .extracting(AgentAction.LaunchProcess::place)
        .containsExactly(
            new ToAgent.Place(THIRD, 1, 3, 0, 2, 1, 2, 2, "a:1"),
            new ToAgent.Place(THIRD, 2, 3, 1, 2, 1, 2, 2, "a:1"));
    assertThat(agent.sent(ToMaster.Reached.class))
        .extracting(ToMaster.Reached::milestone, ToMaster.Reached::step)
        .contains(tuple(ToMaster.Milestone.STEPPED, 0L));
  }

  @Test
  void givenMemberThatIsGone_whenItsGroupForms_thenNoProcessStarts_andTheGroupIsOver() {
    agent.welcomed().order(launchWorker(worker(0)));
    var form = new ToAgent.Form(AgentFixture.group(3, 0, 1), 0, -1, List.of());

    agent.order(form.meeting(new ToAgent.Meeting(0, ""))).advanceMs(10);

    assertThat(agent.fx.performed(AgentAction.LaunchProcess.class)).isEmpty();
    assertThat(agent.lastRevoked()).isPresent();
  }

  @Test
  void givenExitWithZero_thenItHasFinished_alsoForTheNextMaster_andTheOthersRunOn() {
    starts();
    exits(0, Exit.code(0));
    agent.welcomed(2);

    assertThat(agent.sent(ToMaster.WorkerFinished.class))
        .extracting(ToMaster.WorkerFinished::step)
        .containsExactly(7L, 7L);
    assertThat(agent.sent(ToMaster.Register.class).getLast().workers()).hasSize(2);
    assertThat(agent.sent(ToMaster.WorkerExited.class)).isEmpty();
    assertThat(signals(1)).isEmpty();
  }

  @Test
  void givenFinishedRank_whenAnotherFails_thenBothAreGone_andTheGroupIsOver() {
    starts();
    exits(0, Exit.code(0));
    exits(1, Exit.code(1));
    agent.advanceMs(10);

    assertThat(retirements()).containsExactly(false, true);
    assertThat(agent.lastRevoked().orElseThrow().survivors()).isEmpty();
  }

  @ParameterizedTest
  @CsvSource({"false, 30, 5000", "true, 30, 500", "true, 8, 8000"})
  void givenRankThatIgnoresSigterm_whenAnotherFails_thenOnlyTheDefaultGraceIsShortened(
      String ignores, long graceSeconds, long graceMs) {
    agent.settings = Map.of(ScriptStart.IGNORES_SIGTERM, ignores);
    agent.graceNs = graceSeconds * 1_000 * MS;
    starts();
    exits(0, Exit.signal(9));

    passes(graceMs - 10);
    assertThat(signals(1)).containsExactly(Signal.Kind.TERM);
    assertThat(agent.lastRevoked()).isEmpty();
    passes(20);
    assertThat(signals(1)).containsExactly(Signal.Kind.TERM, Signal.Kind.KILL);
    exits(1, Exit.signal(9));

    assertThat(retirements()).containsExactly(false, true);
    assertThat(agent.lastRevoked()).isPresent();
  }

  @ParameterizedTest
  @CsvSource({"0, 0, 5", "5000, 99, 5", "50000000, 12, 17", "50000000, 99, 30"})
  void givenRankThatWrites_whenAnotherFails_thenItsGraceBeginsAfterItsWrites_upToTorchruns(
      long bytesPerSecond, int writtenSeconds, int killedSeconds) {
    starts();
    exits(0, Exit.signal(9));

    for (int second = 1; second < killedSeconds; second++) {
      countsAfterSecond(1_000_000 + bytesPerSecond * Math.min(second, writtenSeconds));
    }
    passes(990);
    assertThat(signals(1)).containsExactly(Signal.Kind.TERM);
    passes(20);
    assertThat(signals(1)).containsExactly(Signal.Kind.TERM, Signal.Kind.KILL);
    exits(1, Exit.signal(9));

    assertThat(retirements()).containsExactly(false, true);
  }

  @Test
  void givenRankThatWrites_whenItGetsAnotherGrace_thenItsWritesDoNotExtendThatGrace() {
    starts();
    exits(0, Exit.signal(9));
    countsAfterSecond(0);

    agent.order(new ToAgent.Kill(worker(1), 2_000 * MS, "the node leaves"));
    agent.on(new AgentEvent.WritesCounted(worker(1), 50_000_000));
    passes(2_010);

    assertThat(signals(1)).containsExactly(Signal.Kind.TERM, Signal.Kind.KILL);
  }

  /** Answers the one count that the next second brings. */
  private void countsAfterSecond(long bytes) {
    int before = agent.fx.performed(AgentAction.CountWrites.class).size();
    passes(1_000);
    assertThat(agent.fx.performed(AgentAction.CountWrites.class)).hasSize(before + 1);
    agent.on(new AgentEvent.WritesCounted(worker(1), bytes));
  }

  @Test
  void givenRevoke_whenOneRankFailsByItself_thenOnlyTheOtherRetires() {
    starts();
    agent.order(new ToAgent.Revoke(THIRD, "a rank of another node failed"));
    exits(0, Exit.signal(15));
    exits(1, Exit.signal(9));

    assertThat(retirements()).containsExactly(true, false);
  }

  @Test
  void givenHalt_whenOneRankHasSavedAndTheGroupIsRevoked_thenTheOtherKeepsItsTime() {
    starts();
    agent.order(REGROUP);
    exits(0, Exit.code(0));
    agent.order(new ToAgent.Revoke(THIRD, "paused"));

    passes(29_000);
    assertThat(signals(1)).containsExactly(Signal.Kind.TERM);
    assertThat(agent.sent(ToMaster.Progressing.class)).as("the master waits on").isNotEmpty();
    assertThat(agent.sent(ToMaster.WorkerFinished.class)).isEmpty();
    passes(2_000);
    assertThat(signals(1)).endsWith(Signal.Kind.KILL);
  }

  @Test
  void givenRankThatTheNoticeOfItsNodeHasEnded_whenTheHaltFollows_thenTheOtherGetsTimeToSave() {
    starts();
    exits(0, Exit.signal(15));
    agent.order(REGROUP);

    passes(29_000);

    assertThat(signals(1)).containsExactly(Signal.Kind.TERM);
  }
}
