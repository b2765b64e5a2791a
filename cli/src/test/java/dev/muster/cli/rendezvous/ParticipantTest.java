package dev.muster.cli.rendezvous;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.SimulatedNodes.Node;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.util.Map;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;

/** The rendezvous of a named run through races and faults. A failure names its seed. */
@Tag("slow")
@Tag("gate")
class ParticipantTest {
  private static final long MINUTE_NS = 60_000_000_000L;

  static LongStream seeds() {
    return LongStream.range(0, 20);
  }

  private static SimulatedNodes running(long seed, int nodes) {
    var run = new SimulatedNodes(seed);
    for (int i = 0; i < nodes; i++) {
      run.start("n" + i, nodes);
    }
    run.run(8);
    return run;
  }

  /** All living nodes follow one round that has a leader and as many masters as there can be. */
  private static void assertSettled(SimulatedNodes run) throws IOException {
    var record = run.record();
    var living = run.living();
    assertThat(living).allMatch(node -> node.round() == record.round().number(), "same round");
    assertThat(living).allMatch(node -> node.place().led(), "has a leader");
    long masters = living.stream().filter(node -> !node.seat().isEmpty()).count();
    assertThat(masters).isBetween(living.size() >= 3 ? 3L : 1L, 3L);
    assertThat(living).filteredOn(node -> node.place().first()).hasSize(1);
    run.run(40);
    assertThat(run.record()).as("without a fault nothing changes").isEqualTo(record);
  }

  @ParameterizedTest
  @MethodSource("seeds")
  void givenNodesThatStartAtOnce_thenOneRunBeginsInOneRound(long seed) throws IOException {
    int nodes = 1 + (int) seed % 6;
    var run = running(seed, nodes);
    assertSettled(run);
    assertThat(run.record().round().number()).isEqualTo(1);
    assertThat(run.record().round().size()).isEqualTo(nodes >= 3 ? 3 : 1);
  }

  @ParameterizedTest
  @MethodSource("seeds")
  void givenThreeHolders_whenOneIsLost_thenTheOthersHurryUntilItsSeatIsRefilled(long seed)
      throws IOException {
    var run = running(seed, 3);
    assertThat(run.living()).allMatch(node -> node.participant.isCalm());
    run.holder("m" + seed % 3).die(seed % 2 == 0 ? Probe.Kind.REFUSED : Probe.Kind.SILENT);
    for (int seconds : new int[] {2, 10}) {
      run.run(seconds);
      assertThat(run.living()).noneMatch(node -> node.participant.isCalm());
    }
    run.start("n3", 1);
    run.run(8);
    assertThat(run.living()).allMatch(node -> node.participant.isCalm());
  }

  @ParameterizedTest
  @MethodSource("seeds")
  void givenAllNodesKilled_whenRequeued_thenOneNewRoundBeginsWithinSeconds(long seed)
      throws IOException {
    boolean sameHosts = seed % 2 == 0;
    var run = running(seed, 3);
    run.living().forEach(node -> node.die(sameHosts ? Probe.Kind.REFUSED : Probe.Kind.SILENT));
    int nodes = 1 + (int) seed % 4;
    for (int i = 0; i < nodes; i++) {
      run.start((sameHosts ? "n" : "other") + i, nodes);
    }
    run.run(sameHosts ? 3.5 : 5);
    assertThat(run.record().round().number()).isEqualTo(2);
    run.run(5);
    assertSettled(run);
    assertThat(run.record().round().number()).isEqualTo(2);
    assertThat(run.holder("m0").place().addresses().nodes())
        .allMatch(name -> name.startsWith(sameHosts ? "n" : "other"));
  }

  @ParameterizedTest
  @MethodSource("seeds")
  void givenTwoNodes_whenTheHolderLosesPower_thenTheOtherTakesOver(long seed) throws IOException {
    var run = running(seed, 2);
    run.holder("m0").die(Probe.Kind.SILENT);
    run.run(6);
    var survivor = run.living().getFirst();
    assertThat(survivor.seat()).isEqualTo("m0");
    assertThat(survivor.place().addresses().nodes()).containsExactly(survivor.own.node().name());
  }

  @ParameterizedTest
  @MethodSource("seeds")
  void givenTwoNodes_whenTwoMoreJoinAndOneHolderDies_thenItsSeatIsRefilled(long seed)
      throws IOException {
    var run = running(seed, 2);
    run.start("n2", 1);
    run.start("n3", 1);
    run.run(10);
    assertThat(run.record().round().size()).isEqualTo(3);
    run.holder("m" + seed % 3).die(Probe.Kind.REFUSED);
    run.run(6);
    assertSettled(run);
    assertThat(run.record().round().number()).isEqualTo(2);
  }

  @ParameterizedTest
  @MethodSource("seeds")
  void givenRandomDeathsPausesArrivalsAndOutages_whenTheyEnd_thenTheRunSettles(long seed)
      throws IOException {
    var run = running(seed, 1 + (int) seed % 5);
    for (int fault = 0; fault < 25; fault++) {
      var living = run.living();
      Node victim = living.isEmpty() ? null : living.get(run.random.nextInt(living.size()));
      switch (victim == null ? 0 : run.random.nextInt(7)) {
        case 0, 1, 2 -> run.start("late" + fault, 1 + run.random.nextInt(4));
        case 3 -> victim.die(Probe.Kind.REFUSED);
        case 4 -> victim.die(Probe.Kind.SILENT);
        case 5 -> victim.pause(run.random.nextInt(30));
        default -> run.storageDown = !run.storageDown;
      }
      run.run(run.random.nextDouble(4));
    }
    run.storageDown = false;
    run.start("last", 1);
    run.run(70);
    assertSettled(run);
  }

  @Test
  void givenThreePromisedNodes_whenOneIsSlow_thenTwoTrainUntilItComes() throws IOException {
    var run = new SimulatedNodes(1);
    run.start("n0", 3);
    run.run(10);
    assertSettled(run);
    run.start("n1", 3);
    run.start("n2", 3);
    run.run(10);
    assertSettled(run);
  }

  @Test
  void givenHolderThatRefusesProbesButWritesHeartbeats_thenItKeepsItsSeat() throws IOException {
    var run = running(1, 1);
    run.holder("m0").unanswered = Probe.Kind.REFUSED;
    run.start("n1", 1);
    run.run(5);
    assertSettled(run);
    assertThat(run.record().round().number()).isEqualTo(1);
  }

  @Test
  void givenOutageOrPauseOfAllNodesOrDeletedFiles_thenTheMastersStay() throws IOException {
    var run = running(1, 4);
    final var before = run.record();
    run.storageDown = true;
    run.run(60);
    run.storageDown = false;
    run.living().forEach(node -> node.pause(60 + run.random.nextInt(3)));
    run.run(70);
    run.deleteFiles();
    run.run(5);
    assertSettled(run);
    assertThat(run.record()).isEqualTo(before);
  }

  @Test
  void givenTenTimesTheNodes_thenStorageGetsAboutTenTimesTheRequests() {
    long few = running(1, 8).requests.get();
    assertThat(running(1, 80).requests.get()).isLessThan(12 * few);
  }

  private static long requestsOfCalmMinute(int nodes) {
    var run = running(1, nodes);
    run.requests.set(0);
    run.run(60);
    return run.requests.get();
  }

  /** S3 bills every LIST and PUT: https://aws.amazon.com/s3/pricing/. */
  @Test
  void givenCalmRun_thenRequestsDoNotGrowWithTheNodes() {
    long ofThreeHolders = 3 * (120 + 60 + 30); // heartbeats, listings, audits
    assertThat(requestsOfCalmMinute(20)).isLessThanOrEqualTo(ofThreeHolders);
    assertThat(requestsOfCalmMinute(200)).isLessThanOrEqualTo(ofThreeHolders);
  }

  @ParameterizedTest
  @CsvSource({"nodes/", "''"})
  void givenDeletedAnnouncements_whenAllHoldersDieLater_thenTheNewMasterKnowsAllNodes(
      String deleted) throws IOException {
    var run = running(1, 8);
    run.run(10);
    run.files.keySet().removeIf(path -> path.startsWith(deleted));
    run.run(12);
    assertThat(run.store.nodes(1)).hasSize(8);
    for (var seat : run.record().round().seats()) {
      run.holder(seat).die(Probe.Kind.REFUSED);
    }
    run.run(2);
    assertThat(run.holder("m0").place().addresses().nodes()).hasSize(5);
  }

  @Test
  void givenHoldersThatAnswerButHangInTheStorage_thenTheOtherNodesReadItThemselves()
      throws IOException {
    var run = running(1, 4);
    run.nodes.stream().filter(node -> !node.seat().isEmpty()).forEach(node -> node.running = false);
    var former = run.record();
    run.store.propose(former.next(former.attempt(), former.round(), null));
    run.run(5);
    assertThat(run.living().getFirst().place().record().version()).isEqualTo(former.version() + 1);
  }

  @ParameterizedTest
  @CsvSource({
    "SUCCEEDED,   0,   0, other, false",
    "FAILED,     93,  93, same,  false",
    "FAILED,      1,   1, same,  false",
    "CANCELLED, 130, 130, same,  false",
    "FAILED,     93,  93, other, true",
    "CANCELLED, 130, 130, '',    true",
    "FAILED,     75,  75, same,  true",
    "CANCELLED, 143, 130, same,  true"
  })
  void givenAnOutcome_thenAllNodesReportItAndNewcomerResumesOnlyIfDue(
      RunState state, int exitCode, int resultCode, String launch, boolean resumes)
      throws IOException {
    var run = new SimulatedNodes(1);
    run.launch = "same";
    run.start("n0", 2);
    run.start("n1", 2);
    run.run(5);
    run.holder("m0").finish(state, exitCode, resultCode);
    run.run(3);
    var report = new Decision.Report(run.record().outcome());
    assertThat(report.outcome().exitCode()).isEqualTo(exitCode);
    assertThat(run.nodes).allMatch(node -> node.last.equals(report));
    run.launch = launch;
    var newcomer = run.start("n0", 2);
    run.run(3);
    assertThat(newcomer.last).isEqualTo(resumes ? new Decision.Follow() : report);
  }

  @Test
  void givenAnotherJob_thenItIsRefusedWithTheDifference() {
    var run = running(1, 1);
    run.job = Map.of("seed", "2");
    var other = run.start("n1", 1);
    run.run(2);
    assertThat(((Decision.Refuse) other.last).reason())
        .endsWith("\n  seed\n    the run:   1\n    this line: 2");
  }

  @Test
  void givenPromisedNodes_whenNoOtherComesToThePlace_thenTheNodeDoesNotTrainAlone() {
    var run = new SimulatedNodes(1);
    var node = run.start("n0", new Applicant.Expected(2, true, true, MINUTE_NS));
    run.run(50);
    assertThat(node.last).isInstanceOf(Decision.Wait.class);
    run.run(15);
    assertThat(((Decision.Refuse) node.last).reason()).contains("do not seem to share it");
  }
}
