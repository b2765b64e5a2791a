package dev.muster.master.account;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.run.Sample;
import dev.muster.protocol.run.SampleLog;
import java.io.IOException;
import java.math.BigInteger;
import java.net.URISyntaxException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Uses the reports of a real run of 3 workers on 4 slots, in which two workers were killed. */
class RunAccountTest {
  private static final long MS = 1_000_000L;
  private static final int SLOTS = 4;
  private static final int MEMBERS = 3;

  private final List<Object> lines = new ArrayList<>();

  @BeforeEach
  void read() throws IOException, URISyntaxException {
    new EventTail(file("events.jsonl")).readAll(lines::add);
    lines.addAll(new SampleLog(file("history.jsonl")).read());
    lines.sort((a, b) -> Long.compare(at(a), at(b)));
    assertThat(lines).hasSizeGreaterThan(100);
  }

  private static Path file(String name) throws URISyntaxException {
    return Path.of(RunAccountTest.class.getResource(name).toURI());
  }

  private static long at(Object line) {
    return line instanceof Event event ? event.atEpochMillis() : ((Sample) line).atEpochMillis();
  }

  private static RunAccount of(List<?> lines) {
    var account = new RunAccount();
    lines.forEach(line -> hear(line, account));
    return account;
  }

  private static void hear(Object line, RunAccount account) {
    if (line instanceof Event event) {
      account.event(event);
    } else {
      account.sample((Sample) line);
    }
  }

  /** New masters may adopt a group with a member that their predecessors have seen die. */
  @Test
  void givenEventsOfNodesAndGroupsInAnyOrder_whenBooked_thenTheLedgerKeepsItsCount() {
    var topics =
        List.of(
            "node.registered",
            "node.lost",
            "node.left",
            "node.draining",
            "worker.launched",
            "worker.exited",
            "generation.formed",
            "generation.revoked",
            "job.detail",
            "master.resumed",
            Event.RESUMED);
    for (long seed = 1; seed <= 300; seed++) {
      var random = new Random(seed);
      var account = new RunAccount();
      for (int at = 1; at <= 60; at++) {
        var node = "n" + random.nextInt(3);
        var fields =
            Map.<String, Object>of(
                "node",
                node,
                "worker",
                node + "/" + random.nextInt(2),
                "slots",
                1 + random.nextInt(2),
                "workers",
                random.nextInt(2),
                "generation",
                1 + at / 10,
                "members",
                List.of("n0/0", "n" + (1 + random.nextInt(2)) + "/0"));
        var topic = topics.get(random.nextInt(topics.size()));
        account.event(new Event(100L * at, topic, "training", fields));
      }
      var booked = account.account();
      assertThat(booked.gpuNs().values().stream().reduce(BigInteger.ZERO, BigInteger::add))
          .as("seed=%d", seed)
          .isEqualTo(booked.allocated());
    }
  }

  private Stream<Event> events(String topic) {
    return lines.stream()
        .filter(Event.class::isInstance)
        .map(Event.class::cast)
        .filter(event -> event.topic().equals(topic));
  }

  private double recoveryMs(String phase) {
    return events("recovery.done")
        .mapToDouble(event -> ((Number) event.fields().get(phase)).doubleValue())
        .sum();
  }

  private static double memberMs(Account account, TimeClass some) {
    return account.of(some).doubleValue() / MS / MEMBERS;
  }

  @Test
  void givenARealRun_thenItsClassesSumToTheAllocatedTimeToTheNanosecond() {
    var account = of(lines).account();
    long registered = events("node.registered").findFirst().orElseThrow().atEpochMillis();
    long allocatedNs = SLOTS * MS * (at(lines.getLast()) - registered);
    assertThat(account.allocated()).isEqualTo(BigInteger.valueOf(allocatedNs));
    assertThat(account.sum()).isEqualTo(account.allocated());
    assertThat(account.gpuNs().values()).allMatch(ns -> ns.signum() >= 0);
  }

  @Test
  void givenARealRun_thenWhatItsRecoveriesTookIsInTheAccount() {
    var account = of(lines).account();
    assertThat(memberMs(account, TimeClass.DETECT)).isCloseTo(recoveryMs("detectMs"), within(1.0));
    assertThat(memberMs(account, TimeClass.RESTORE)).isCloseTo(recoveryMs("stateMs"), within(1.0));
    assertThat(account.share(TimeClass.PRODUCTIVE)).isBetween(0.3, 0.6);
    assertThat(account.of(TimeClass.REDONE)).isPositive();
    assertThat(account.of(TimeClass.SPARE)).isPositive();
  }

  @Test
  void givenARealRun_thenItsHistoryHasGenerationsAndFailures() {
    var run = of(lines);
    var history = run.history();
    assertThat(run.nodes()).containsExactly("n0");
    assertThat(history.eras()).extracting(History.Era::generation).containsExactly(1L, 2L, 3L);
    assertThat(history.events())
        .extracting(History.Event::text)
        .satisfiesExactly(
            first -> assertThat(first).startsWith("rank 2 ").contains("SIGKILL after step 29"),
            second -> assertThat(second).startsWith("rank 1 ").contains("SIGKILL after step 69"));
    long end = 0;
    for (var band : history.bands()) {
      assertThat(band.fromNs()).as("bands follow each other").isEqualTo(end);
      end = band.toNs();
    }
    assertThat(end).isEqualTo(run.elapsedNs());
  }

  /** Runs of older versions have no history.jsonl, and later lines of it are a minute apart. */
  @Test
  void givenEventsAlone_thenHardlyAnyTimeIsCalledRedone() {
    var account = of(lines.stream().filter(Event.class::isInstance).toList()).account();
    assertThat(memberMs(account, TimeClass.REDONE)).isBetween(1.0, 2000.0);
    assertThat(account.share(TimeClass.PRODUCTIVE)).isBetween(0.3, 0.6);
  }

  /** The revocation reports no step: the next group's start step says what was committed. */
  @Test
  void givenAGroupThatEndsToGrow_thenItsStepsCount() {
    var slots = Map.<String, Object>of("node", "n0", "slots", 1);
    var first = Map.<String, Object>of("generation", 1, "startStep", 0, "members", List.of("n0/0"));
    var next = Map.<String, Object>of("generation", 2, "startStep", 10, "members", List.of("n0/0"));
    var training = Map.<String, Object>of("doing", "training");
    var account =
        of(List.of(
                new Event(0, "node.registered", "", slots),
                new Event(0, "generation.formed", "", first),
                new Event(0, "job.detail", "", training),
                new Event(10_500, "generation.revoked", "", Map.of()),
                new Event(10_500, "generation.formed", "", next),
                new Event(10_500, "job.detail", "", training)))
            .account();
    assertThat(account.of(TimeClass.REDONE)).isEqualTo(BigInteger.valueOf(500 * MS));
    assertThat(account.of(TimeClass.PRODUCTIVE)).isEqualTo(BigInteger.valueOf(10_000 * MS));
  }

  /** The dashboard of a live run asks for the account repeatedly. */
  @Test
  void givenEachPartOfARun_whenItIsAsked_thenNoNanosecondIsMissingAndNothingChanges() {
    var account = new RunAccount();
    for (var line : lines) {
      hear(line, account);
      account.history();
      assertThat(account.account().sum()).isEqualTo(account.account().allocated());
    }
    assertThat(account.account()).isEqualTo(of(lines).account());
  }

  @Test
  void givenLinesThatAreMissingOrOutOfOrder_thenNoNanosecondIsMissing() {
    for (int seed = 0; seed < 300; seed++) {
      var random = new Random(seed);
      var some = new ArrayList<>(lines);
      some.removeIf(line -> random.nextInt(4) == 0);
      for (int i = 0; i < 5; i++) {
        Collections.swap(some, random.nextInt(some.size()), random.nextInt(some.size()));
      }
      var account = of(some).account();
      assertThat(account.sum()).as("seed %d", seed).isEqualTo(account.allocated());
    }
  }

  @Test
  void givenARunThatGoesOnAfterADay_thenTheDayBelongsToNobody() {
    final var first = of(lines).account();
    long day = 86_400_000L;
    var twice = new ArrayList<>(lines);
    long later = at(lines.getLast()) + day;
    twice.add(new Event(later, "job.reopened", "", Map.of()));
    twice.add(
        new Event(
            later + 1, "node.registered", "", Map.of("node", "n0", "slots", 4, "workers", 0)));
    twice.add(new Event(later + 1001, "job.detail", "", Map.of("doing", "waiting")));
    var account = of(twice).account();
    assertThat(account.allocated().subtract(first.allocated()))
        .isEqualTo(BigInteger.valueOf(SLOTS * 1000 * MS));
    assertThat(account.of(TimeClass.IDLE).subtract(first.of(TimeClass.IDLE)))
        .isEqualTo(BigInteger.valueOf(SLOTS * 1000 * MS));
  }

  @Test
  void givenAMasterThatWasAwayForLong_whenItIsBack_thenNothingIsSaidOfTheTimeBetween() {
    long away = 600_000;
    var group = Map.<String, Object>of("generation", 1, "startStep", 0, "members", List.of("n0/0"));
    var run =
        of(
            List.of(
                new Event(0, "node.registered", "", Map.of("node", "n0", "slots", 1)),
                new Event(0, "worker.launched", "", Map.of("node", "n0", "worker", "n0/0")),
                new Event(10, "generation.formed", "", group),
                new Event(20, "job.detail", "", Map.of("doing", "training")),
                new Event(5000, "checkpoint.committed", "", Map.of("step", 9)),
                new Event(5000 + away, "master.resumed", "", Map.of()),
                new Event(6000 + away, "job.detail", "", Map.of("doing", "waiting"))));
    assertThat(run.account().allocated()).isEqualTo(BigInteger.valueOf(6000 * MS));
    assertThat(run.history().bands())
        .anyMatch(band -> band.what() == TimeClass.PRODUCTIVE && band.toNs() == 5000 * MS)
        .noneMatch(band -> band.fromNs() < away * MS && band.toNs() > away * MS);
  }

  @Test
  void givenANodeThatIsLost_thenItIsDownUntilItIsBack() {
    var account =
        of(List.of(
                new Event(0, "node.registered", "", Map.of("node", "n0", "slots", 2)),
                new Event(0, "node.registered", "", Map.of("node", "n1", "slots", 3)),
                new Event(1000, "node.lost", "gone", Map.of("node", "n1")),
                new Event(3000, "node.registered", "", Map.of("node", "n1", "slots", 3)),
                new Event(4000, "node.draining", "", Map.of("node", "n1")),
                new Event(5000, "node.lost", "left", Map.of("node", "n1")),
                new Event(9000, "job.detail", "", Map.of("doing", "waiting"))))
            .account();
    assertThat(account.of(TimeClass.DOWN)).isEqualTo(BigInteger.valueOf(3 * 2000 * MS));
    assertThat(account.allocated()).isEqualTo(BigInteger.valueOf((2 * 9000 + 3 * 5000) * MS));
  }

  /** One rank on n0 trains for 100 steps and seconds, of which Muster takes a tenth. */
  private static RunAccount withSpareOn(String node) {
    var group = Map.<String, Object>of("generation", 1, "startStep", 0, "members", List.of("n0/0"));
    return of(
        List.of(
            new Event(0, "worker.launched", "", Map.of("node", node, "worker", node + "/1")),
            new Event(0, "generation.formed", "", group),
            new Event(0, "job.detail", "", Map.of("doing", "training")),
            new Sample(0, RunState.RUNNING, 1, 0, 0, 1, 1, List.of(node + "/1"), 0, 0, false),
            new Sample(
                100_000, RunState.RUNNING, 1, 100, 100_000, 1, 1, List.of(), 0.1, 0, false)));
  }

  @Test
  void givenOverheadAndASpare_thenGoodputLosesTheOverheadAndOnlyASpareThatHoldsANode() {
    assertThat(withSpareOn("n0").goodput()).isEqualTo(0.9);
    assertThat(withSpareOn("n1").goodput()).isEqualTo(0.45);
  }

  @Test
  void givenARollback_thenTheOverheadOfRedoneStepsIsLostOnce() {
    var run = withSpareOn("n0");
    var next = Map.<String, Object>of("generation", 2, "startStep", 60, "members", List.of("n0/0"));
    run.event(new Event(100_000, "generation.formed", "", next));
    run.event(new Event(100_000, "job.detail", "", Map.of("doing", "training")));

    assertThat(run.account().of(TimeClass.REDONE)).isEqualTo(40_000 * MS);
    assertThat(run.account().of(TimeClass.OVERHEAD)).isEqualTo(6_000 * MS);
    assertThat(run.account().sum()).isEqualTo(run.account().allocated());
  }

  @Test
  void givenOverheadOfOneShortMeasurement_thenItIsNotAssumedForAllSteps() {
    var run = withSpareOn("n0");
    run.sample(new Sample(101_000, RunState.RUNNING, 1, 101, 101_000, 1, 1, null, 0.5, 2, false));

    assertThat(run.account().of(TimeClass.OVERHEAD)).isEqualTo(1_000 * MS);
  }

  @Test
  void givenMoreSlotsThanRanks_thenTheTimeOfTheStartStaysWhole() {
    var run = new RunAccount();
    var group = Map.<String, Object>of("generation", 1, "startStep", 0, "members", List.of("n0/0"));
    run.event(new Event(0, "node.registered", "", Map.of("node", "n0", "slots", 3)));
    run.event(new Event(0, "worker.launched", "", Map.of("node", "n0", "worker", "n0/0")));
    run.event(new Event(10_000, "generation.formed", "", group));
    run.event(new Event(10_000, "job.detail", "", Map.of("doing", "training")));
    run.until(100_000);

    assertThat(run.ofGpus().of(TimeClass.START)).isEqualTo(10_000 * MS);
    assertThat(run.ofGpus().of(TimeClass.IDLE)).isZero();
  }

  @Test
  void givenANewMaster_thenItsOverheadAppliesOnlyToItsOwnTime() {
    var run = withSpareOn("n0");
    run.event(new Event(100_000, "master.resumed", "", Map.of()));
    run.sample(
        new Sample(110_000, RunState.RUNNING, 1, 110, 110_000, 1, 1, List.of(), 0.5, 0, false));

    assertThat(run.account().of(TimeClass.OVERHEAD)).isEqualTo(15_000 * MS);
  }
}
