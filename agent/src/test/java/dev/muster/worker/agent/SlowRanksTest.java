package dev.muster.worker.agent;

import static dev.muster.worker.agent.AgentFixture.worker;
import static dev.muster.worker.agent.AgentFixtures.launchWorker;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Generation;
import dev.muster.protocol.job.BulkCarrier;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.local.ControlPage.Phase;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.function.IntConsumer;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Slow is not dead. The hang floor is 2 s, and the start timeout a minute. */
class SlowRanksTest {
  private static final Generation FIRST = new Generation(1);

  private final AgentFixture node = new AgentFixture();
  private Generation newest = FIRST;

  @BeforeEach
  void joinTwoRanks() {
    node.groups = JobSpec.Groups.TRAINER;
    node.checkpoint = new JobSpec.Checkpoint(10, 1, 0, 60_000_000_000L, 3, 0, "", BulkCarrier.AUTO);
    node.welcomed().ready(2);
    var saves = new FromWorker.Ready("tokens", null, null, FromWorker.Ready.SAVES);
    node.on(new AgentEvent.Said(worker(0), saves)).running(2);
  }

  /** The lease is renewed meanwhile. */
  private void passSeconds(int seconds, IntConsumer each) {
    for (int second = 0; second < seconds; second++) {
      each.accept(second);
      node.advanceMs(1_000);
      var beat = node.sent(ToMaster.Beat.class).getLast().nodes().getFirst();
      node.order(new ToAgent.Lease(beat.sequence(), newest, false));
    }
  }

  private void show(long step, Phase first, Phase second) {
    node.page(0, newest.number(), step, first, step).page(1, newest.number(), step, second, step);
  }

  /** After ten steps, the hang timeout is the floor. */
  private void trainUntilStepTen() {
    passSeconds(11, step -> show(step, Phase.COMPUTING, Phase.COMPUTING));
  }

  private List<Integer> hung() {
    return node.sent(ToMaster.WorkerHung.class).stream().map(h -> h.worker().number()).toList();
  }

  private void leaves(int number) {
    node.on(new AgentEvent.Said(worker(number), new FromWorker.Left(1, 10, null)));
  }

  @Test
  void givenARankThatWaitsForAnotherRestore_whenThatAdvances_thenNobodyHangsUntilItStops() {
    show(0, Phase.RESTORING, Phase.RESTORING);
    passSeconds(300, second -> node.page(1, 1, 0, Phase.RESTORING, second));
    assertThat(hung()).isEmpty();
    node.page(1, 1, 0, Phase.JOINING, 300);
    passSeconds(62, _ -> {});
    assertThat(hung()).containsExactly(0);
  }

  @Test
  void givenARankThatWorksAfterItsGroupEnded_whenItStops_thenOnlyThenItIsNamedAndKilled() {
    node.order(new ToAgent.Revoke(FIRST, "test"));
    leaves(0);
    passSeconds(30, second -> node.page(1, 1, 0, Phase.COMPUTING, second));
    assertThat(node.fx.performed(AgentAction.Signal.class)).isEmpty();
    passSeconds(3, _ -> {});
    assertThat(hung()).containsExactly(1);
    assertThat(node.fx.performed(AgentAction.Signal.class))
        .containsExactly(new AgentAction.Signal(worker(1), AgentAction.Signal.Kind.KILL));
  }

  @Test
  void givenAllRanksWait_whenTheirGroupIsEnded_thenTheOneThatStaysStuckIsNamed() {
    trainUntilStepTen();
    show(10, Phase.WAITING, Phase.WAITING);
    passSeconds(4, _ -> {});
    assertThat(node.sent(ToMaster.GroupDiagnosed.class)).hasSize(1);
    leaves(0);
    passSeconds(8, _ -> {});
    assertThat(hung()).containsExactly(1);
  }

  @Test
  void givenADeadlock_whenItRecursWithoutAStep_thenItIsChargedToRankZero() {
    trainUntilStepTen();
    show(10, Phase.WAITING, Phase.WAITING);
    passSeconds(4, _ -> {});
    leaves(0);
    leaves(1);
    assertThat(hung()).isEmpty();
    newest = new Generation(2);
    node.form(2, 10, 0, List.of(), 0, 1);
    passSeconds(42, _ -> show(10, Phase.WAITING, Phase.WAITING));
    assertThat(hung()).containsExactly(0);
  }

  @Test
  void givenALastSaveOfMinutes_whenItAdvances_thenTheMasterHearsOfIt() {
    node.order(new ToAgent.SaveLast(FIRST, "another layout"));
    leaves(0);
    leaves(1);
    passSeconds(125, second -> node.page(0, 1, 10, Phase.WAITING, second));
    assertThat(node.sent(ToMaster.Fetching.class)).hasSize(8);
  }

  // ---- between nodes

  @Test
  void givenRanksThatWait_whenAnotherNodeProgresses_thenTheyAreExcusedUntilItStops() {
    trainUntilStepTen();
    show(10, Phase.WAITING, Phase.WAITING);
    passSeconds(1, _ -> {});
    node.clear();
    passSeconds(100, _ -> node.order(new ToAgent.OthersProgress(FIRST)));
    assertThat(hung()).isEmpty();
    assertThat(node.sent(ToMaster.GroupDiagnosed.class)).isEmpty();
    assertThat(node.sent(ToMaster.Progressing.class)).as("it is no echo").isEmpty();
    passSeconds(4, _ -> {});
    assertThat(node.sent(ToMaster.GroupDiagnosed.class)).hasSize(1);
  }

  @Test
  void givenARankStuckInItsOwnCode_whenAnotherNodeProgresses_thenItIsNamedAllTheSame() {
    trainUntilStepTen();
    show(10, Phase.WAITING, Phase.COMPUTING);
    passSeconds(3, _ -> node.order(new ToAgent.OthersProgress(FIRST)));
    assertThat(hung()).containsExactly(1);
  }

  @Test
  void givenARankThatPausesInItsTail_whenItIsWithinItsBound_thenOtherNodesAreToldToWait() {
    trainUntilStepTen();
    show(10, Phase.WAITING, Phase.TAIL);
    passSeconds(30, _ -> {});
    assertThat(node.sent(ToMaster.Progressing.class)).hasSizeGreaterThan(25);
  }

  @Test
  void givenALongFirstStep_whenItGoesOn_thenTheMasterHearsOfItAndTheUserEverMoreSeldom() {
    show(0, Phase.WAITING, Phase.COMPUTING);
    passSeconds(100, second -> node.page(1, 1, 0, Phase.COMPUTING, second));
    var told = node.sent(ToMaster.Progressing.class);
    assertThat(told).hasSizeGreaterThan(90);
    assertThat(told.stream().map(ToMaster.Progressing::remark).filter(text -> !text.isEmpty()))
        .hasSize(4) // after 10, 20, 40 and 80 s
        .allMatch(text -> text.contains("rank 1 is still at work"));
    passSeconds(8, _ -> {});
    assertThat(node.sent(ToMaster.Progressing.class)).hasSizeLessThan(told.size() + 2);
  }

  @Test
  void givenAWorkerThatStartsSlowly_whenItProgresses_thenTheMasterHearsOnlyOfThatOne() {
    trainUntilStepTen();
    node.order(launchWorker(worker(2))).order(launchWorker(worker(3)));
    node.page(3, 0, 0, Phase.STARTING, 0);
    passSeconds(
        130,
        second -> {
          show(11 + second, Phase.COMPUTING, Phase.COMPUTING);
          node.page(2, 0, 0, Phase.STARTING, second);
        });
    var told = node.sent(ToMaster.Starting.class);
    assertThat(told).hasSize(8).allMatch(each -> each.workers().equals(List.of(worker(2))));
    assertThat(told).filteredOn(each -> !each.remark().isEmpty()).hasSize(2);
  }
}
