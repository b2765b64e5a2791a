package dev.muster.cli.console;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.GroupFormed;
import java.time.ZoneOffset;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class EventLinesTest {
  private static final String KILLED = "rank 1 (worker n0/1) ended with SIGKILL";

  @Test
  void givenStart_whenShown_thenPlainSentencesWithTheirTime() {
    var lines = new EventLines(true, text -> false, ZoneOffset.UTC);
    assertThat(lines.of(new Event(3_723_004, "worker.lost", "rank 2 lost", Map.of())))
        .containsExactly("01:02:03.004  rank 2 lost");
    assertThat(
            shown(
                true,
                event("job.detail", "waiting for workers"),
                new Event(0, "node.registered", "slots=5", Map.of("node", "n0", "slots", 5)),
                formed(0, 0, ""),
                event("checkpoint.interval", "why")))
        .containsExactly("node n0 registered with 5 slots", "training starts with 2 workers");
  }

  @Test
  void givenRecovery_whenShown_thenWhatFailedAndHowItRecovered() {
    assertThat(
            shown(
                true,
                exited(KILLED, 1),
                event("failure.charged", "worker=n0/1"),
                revoked(KILLED),
                event("generation.fenced", "acknowledged=[]"),
                formed(49, 0, ""),
                recovered("SPARE")))
        .containsExactly(
            KILLED,
            "recovered in 412 ms with a warm spare; training resumes from step 49 with 2 workers");
  }

  @Test
  void givenHungWorker_whenItIsKilled_thenItsExitIsShown() {
    var hung = new Event(0, "worker.hung", "rank 1 hangs", Map.of("worker", "n0/1", "rank", 1));
    assertThat(
            shown(
                true,
                hung,
                revoked("hang"),
                exited(KILLED, -1),
                formed(9, 0, ""),
                recovered("COLD")))
        .hasSize(3)
        .startsWith("rank 1 hangs", KILLED);
  }

  @Test
  void givenGroupEndsWithoutFailedWorker_whenRecovered_thenItsCauseAndRollbackAreShown() {
    var fields = Map.<String, Object>of("kind", "RESTART", "totalMs", 412.3, "stepsRedone", 9);
    var done = new Event(0, "recovery.done", "detect 152.5", fields);
    assertThat(shown(true, revoked("node n1 left it"), formed(40, 9, "storage"), done))
        .containsExactly(
            "the group ended: node n1 left it",
            "recovered in 412 ms by rolling back; training resumes from step 40 with 2 workers,"
                + " restored from a checkpoint; 9 committed steps are redone");
  }

  @Test
  void givenRecoveryThatRedoesNoStep_whenShown_thenNoRollbackIsClaimed() {
    var fields = Map.<String, Object>of("totalMs", 412, "stepsRedone", 0, "kind", "RESTART");
    var done = new Event(0, "recovery.done", "detect 152.5", fields);
    assertThat(shown(true, revoked("node n1 left it"), formed(40, 0, "storage"), done))
        .noneMatch(line -> line.contains("rolling back"))
        .anyMatch(line -> line.startsWith("recovered in 412 ms from a saved state"));
  }

  @Test
  void givenScriptRestartedAsWhole_whenItMakesItsFirstStep_thenThatEndsTheRecovery() {
    var restarted = "restarted the script after 621 ms; it had reached step 22";
    var fields = Map.<String, Object>of("totalMs", 10_621, "stepsRedone", 2, "scriptStep", 21);
    assertThat(
            shown(
                true,
                exited(KILLED, 1),
                revoked(KILLED),
                formed(0, -1, ""),
                formed(0, -1, ""),
                event("recovery.restarted", restarted),
                new Event(0, "recovery.done", "detect 1.5", fields)))
        .containsExactly(
            KILLED,
            restarted,
            "recovered in 10621 ms by restarting the script, which has made step 21;"
                + " 2 steps are redone");
  }

  @Test
  void givenScriptWhoseStepsAreNotSeen_whenRestarted_thenNoRecoveryIsClaimed() {
    var restarted = "restarted the script after 621 ms";
    var done = new Event(0, "recovery.done", restarted, Map.of("totalMs", 621, "stepsRedone", -1));
    assertThat(shown(true, exited(KILLED, 1), revoked(KILLED), formed(0, -1, ""), done))
        .containsExactly(KILLED, restarted);
  }

  @Test
  void givenStockScript_whenRestarted_thenOnlyTheFailureAndTheRestartAreShown() {
    var members = Map.<String, Object>of("members", List.of("n0/0", "n0/1", "n0/2"));
    assertThat(
            shown(
                false,
                new Event(0, "generation.formed", "generation 1", members),
                exited(KILLED, 1),
                revoked(KILLED),
                exited("rank 0 (worker n0/0) ended with SIGTERM", 0),
                exited("rank 2 (worker n0/2) ended with exit code 1: closed by peer", 2),
                new Event(250, "generation.formed", "generation 2", members),
                exited("rank 0 (worker n0/3) ended with exit code 0", 0)))
        .containsExactly("starting 3 ranks", KILLED, "restarting 3 ranks after 250 ms (restart 1)");
  }

  @Test
  void givenBystanderExitsFirst_whenTheCulpritExits_thenTheCulpritIsShownToo() {
    var bystander = "rank 0 (worker n0/0) ended with exit code 1: closed by peer";
    assertThat(shown(false, exited(bystander, 0), revoked(bystander), exited(KILLED, 1)))
        .containsExactly(bystander, KILLED);
  }

  private static List<String> shown(boolean managed, Event... events) {
    var lines = new EventLines(managed, text -> text.contains("by peer"), ZoneOffset.UTC);
    return Stream.of(events)
        .flatMap(event -> lines.of(event).stream())
        .map(line -> line.substring("00:00:00.000  ".length()))
        .toList();
  }

  private static Event event(String topic, String text) {
    return new Event(0, topic, text, Map.of());
  }

  private static Event exited(String text, int rank) {
    return new Event(0, "worker.exited", text, Map.of("worker", "n0/1", "rank", rank));
  }

  private static Event revoked(String cause) {
    return event("generation.revoked", "generation 1 ends: " + cause);
  }

  private static Event formed(long step, long lost, String source) {
    var members = List.of("n0/0", "n0/2");
    var group =
        new GroupFormed(2, 2, step, lost, false, "full: workers=2", source, 0, members, false);
    return Event.of(0, group.observation());
  }

  private static Event recovered(String kind) {
    return new Event(0, "recovery.done", "detect 152.5", Map.of("kind", kind, "totalMs", 412.3));
  }
}
