package dev.muster.master.supply;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.supply.NodeDemand.Absence;
import dev.muster.master.supply.NodeDemand.Stage;
import dev.muster.master.supply.SchedulerListing.Delay;
import dev.muster.master.supply.SchedulerListing.Request;
import dev.muster.master.supply.SchedulerListing.State;
import dev.muster.master.supply.SchedulerOrder.Outcome;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;

/** A run of three nodes, whose scheduler does what the test says. */
class NodeRequestsTest {
  private static final long SECOND = 1_000_000_000L;

  private final Set<String> sound = new TreeSet<>(Set.of("a", "b", "c"));
  private final TreeMap<String, Absence> faulty = new TreeMap<>();
  private final TreeMap<String, Absence> gone = new TreeMap<>();
  private final List<Request> queue = new ArrayList<>();
  private final List<SchedulerOrder> orders = new ArrayList<>();
  private final List<String> notes = new ArrayList<>();
  private Stage stage = Stage.TRAINING;
  private ReplacementPolicy policy = new ReplacementPolicy(2, 0, 10 * SECOND);
  private NodeRequests requests;
  private String refusal = "";
  private int submitted;
  private long nowNs;

  private void leaderChanges() {
    requests = new NodeRequests(policy, note -> notes.add(note.text()));
  }

  private void pass(int seconds) {
    if (requests == null) {
      leaderChanges();
    }
    for (int second = 0; second < seconds; second++) {
      nowNs += SECOND;
      var demand = new NodeDemand(stage, 3, sound, Set.of(), faulty, gone);
      var own = Set.of("a", "b", "c");
      var listing = new SchedulerListing(3, own, "a", List.copyOf(queue), Set.of());
      var decided = requests.decide(demand, listing, nowNs);
      orders.addAll(decided);
      requests.ordered(decided.stream().map(this::obey).toList(), nowNs);
    }
  }

  private Outcome obey(SchedulerOrder order) {
    var id = "";
    if (refusal.isEmpty() && order instanceof SchedulerOrder.Submit submit) {
      id = "job " + ++submitted;
      queue.add(new Request(id, submit.isHeld() ? State.HELD : State.QUEUED, "", true));
    } else if (refusal.isEmpty() && order instanceof SchedulerOrder.Release release) {
      queue.replaceAll(
          r -> r.id().equals(release.id()) ? new Request(r.id(), State.QUEUED, "", true) : r);
    } else if (refusal.isEmpty() && order instanceof SchedulerOrder.Cancel cancel) {
      queue.removeIf(request -> request.id().equals(cancel.id()));
    }
    return new Outcome(order, id, refusal);
  }

  private void lose(String node) {
    sound.remove(node);
    gone.put(node, new Absence(node, "was lost", true));
  }

  private void start(String id, String node) {
    queue.replaceAll(r -> r.id().equals(id) ? new Request(id, State.RUNNING, node, true) : r);
  }

  private void join(String node) {
    gone.remove(node);
    sound.add(node);
  }

  private List<String> ids(State state) {
    return queue.stream().filter(request -> request.state() == state).map(Request::id).toList();
  }

  @Test
  void givenLostNode_whenItStaysAway_thenOneOtherIsRequested() {
    lose("b");
    pass(10);
    assertThat(orders).isEmpty();
    pass(3600);
    var reason = "the run has 2 of 3 nodes (node b was lost)";
    assertThat(orders).containsExactly(new SchedulerOrder.Submit(false, List.of("b"), reason));
    start("job 1", "d");
    join("d");
    pass(3600);
    assertThat(notes)
        .containsExactly("a node is requested as job 1: " + reason, "node d has come with job 1");
    assertThat(requests.isSettled()).isTrue();
  }

  private void delay(String reason, boolean isQuota) {
    queue.replaceAll(r -> new Request(r.id(), r.state(), "", true, new Delay(reason, isQuota)));
    pass(60);
  }

  @Test
  void givenRequestsThatWait_thenEachReasonIsToldOnceAndOnlyQuotaMovesNodes() {
    for (var node : List.of("a", "c")) {
      sound.remove(node);
      faulty.put(node, new Absence(node, "is slow", false));
    }
    pass(20);
    delay("Priority", false);
    assertThat(requests.inTheWay()).isEmpty();
    delay("QOSGrpNodeLimit", true);
    assertThat(requests.inTheWay()).as("a runs the batch script").containsExactly("c");
    gone.put("c", new Absence("c", "is slow", false));
    delay("QOSGrpNodeLimit", true);
    assertThat(requests.inTheWay()).isEmpty();
    assertThat(notes)
        .filteredOn(note -> note.startsWith("job 1 "))
        .containsExactly("job 1 waits: Priority", "job 1 waits at a quota: QOSGrpNodeLimit");
  }

  @Test
  void givenQueuedRequest_whenTheNodeComesBack_thenItIsCancelled() {
    lose("b");
    pass(20);
    join("b");
    pass(1);
    assertThat(queue).isEmpty();
    assertThat(notes.getLast()).isEqualTo("job 1 is cancelled: the run has all its nodes");
  }

  @Test
  void givenReplacement_whenTheNodeComesBack_thenTheReplacementGoesAfterAMinute() {
    lose("b");
    pass(20);
    start("job 1", "d");
    join("d");
    join("b");
    pass(50);
    assertThat(queue).hasSize(1);
    pass(20);
    assertThat(queue).isEmpty();
  }

  @Test
  void givenMoreLossesThanTheCap_thenItSaysSoOnce() {
    List.of("a", "b", "c").forEach(this::lose);
    pass(3600);
    assertThat(queue).hasSize(2);
    assertThat(notes).filteredOn(note -> note.contains("allows 2 at a time")).hasSize(1);
  }

  @Test
  void givenRefusal_thenItIsSaidOnce_andAttemptsGetRarer_untilOneSucceeds() {
    refusal = "sbatch: error: QOSMaxSubmitJobPerUserLimit";
    lose("b");
    pass(4 * 3600);
    assertThat(notes)
        .containsExactly("the run cannot request a node, and goes on as it is: " + refusal);
    assertThat(orders).hasSizeBetween(10, 15);
    refusal = "";
    pass(1800);
    assertThat(queue).hasSize(1);
  }

  @Test
  void givenJobsThatEndOrNeverJoin_thenEachNextRequestWaitsLonger() {
    lose("b");
    pass(20);
    queue.clear();
    pass(29);
    assertThat(queue).isEmpty();
    pass(3);
    start("job 2", "d");
    pass(605);
    assertThat(queue).isEmpty();
    assertThat(notes)
        .contains(
            "job 1 has ended before its node joined the run; the next request waits 30 s",
            "job 2 has run for 600 s without joining; the next request waits 60 s");
  }

  @Test
  void givenSlowNode_thenItsHostIsExcluded_andItIsGivenBackOnceItHasLeft() {
    var slow = new Absence("c", "is slow", false);
    sound.remove("c");
    faulty.put("c", slow);
    pass(20);
    assertThat(orders).hasSize(2).contains(new SchedulerOrder.KeepOff("c", "node c is slow"));
    gone.put("c", slow);
    pass(20);
    assertThat(orders).hasSize(3).endsWith(new SchedulerOrder.GiveBack("c", "node c is slow"));
  }

  @Test
  void givenQueuedSpare_whenANodeIsLost_thenItIsReleased_andAnotherIsHeld() {
    policy = new ReplacementPolicy(2, 1, 10 * SECOND);
    pass(5);
    assertThat(ids(State.HELD)).containsExactly("job 1");
    lose("a");
    pass(20);
    assertThat(ids(State.QUEUED)).containsExactly("job 1");
    assertThat(ids(State.HELD)).containsExactly("job 2");
    stage = Stage.ENDING;
    pass(1);
    assertThat(queue).isEmpty();
  }

  @Test
  void givenFirstStart_whenNodesAreLate_thenNothingIsRequestedForFiveMinutes() {
    stage = Stage.STARTING;
    sound.remove("c");
    pass(299);
    assertThat(orders).isEmpty();
    pass(5);
    assertThat(queue).hasSize(1);
  }

  @Test
  void givenRandomLossesAndLeaders_thenTheCapHolds_andTheRunEndsAtItsSizeWithNothingQueued() {
    for (int seed = 0; seed < 200; seed++) {
      var run = new NodeRequestsTest();
      run.policy = new ReplacementPolicy(3, seed % 2, 10 * SECOND);
      run.play(new Random(seed));
      assertThat(run.sound).as("seed %d", seed).hasSize(3);
      assertThat(run.ids(State.QUEUED)).as("seed %d", seed).isEmpty();
    }
  }

  private void play(Random random) {
    for (int turn = 0; turn < 160; turn++) {
      switch (turn < 60 ? random.nextInt(5) : 4) {
        case 0 -> sound.stream().skip(random.nextInt(3)).findFirst().ifPresent(this::lose);
        case 1 -> leaderChanges();
        case 2 ->
            List.of("a", "b", "c").stream()
                .filter(gone::containsKey)
                .findFirst()
                .ifPresent(this::join);
        case 3 -> refusal = refusal.isEmpty() ? "closed" : "";
        default ->
            ids(State.QUEUED)
                .forEach(id -> {
                  start(id, "node of " + id);
                  join("node of " + id);
                });
      }
      refusal = turn < 60 ? refusal : "";
      pass(1 + random.nextInt(60));
      assertThat(queue.size() - ids(State.HELD).size()).isLessThanOrEqualTo(policy.cap());
      sound.removeIf(node ->
          node.startsWith("node of ") && queue.stream().noneMatch(r -> r.node().equals(node)));
    }
  }
}
