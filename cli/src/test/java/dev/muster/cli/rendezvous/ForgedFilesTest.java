package dev.muster.cli.rendezvous;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.wiring.SignedRevision;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.tls.Token;
import dev.muster.protocol.wire.Secret;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Files in a run's storage that the run did not write there. */
class ForgedFilesTest {
  private static final Attempt FORGED = new Attempt("", "a", "forged", 1, true);

  private final SimulatedNodes run = new SimulatedNodes(1);

  private RunRecord start(int nodes) throws IOException {
    for (int i = 0; i < nodes; i++) {
      run.start("n" + i, nodes);
    }
    run.run(8);
    return run.record();
  }

  private static String file(long version) {
    return "record/" + version + ".json";
  }

  private void assertUnchanged(RunRecord before) throws IOException {
    assertThat(run.living()).isEqualTo(run.nodes);
    assertThat(run.nodes).allMatch(node -> node.place().record().after(0).equals(before.after(0)));
    assertThat(run.nodes)
        .anyMatch(node -> node.participant.refusal().startsWith("refused a record"));
    assertThat(run.store.records(null).endInForgery()).isFalse();
  }

  @ParameterizedTest
  @ValueSource(strings = {"unsigned", "other token", "other run", "replayed", "empty", "last"})
  void givenForgedRecord_thenTheRunContinuesAndNodesJoinAndTakeOver(String kind)
      throws IOException {
    var before = start(5);
    var forged = before.next(FORGED, before.round(), null);
    var next = file(forged.version());
    switch (kind) {
      case "unsigned" -> run.files.put(next, RunJson.bytes(forged));
      case "other token" -> run.store.signed(Secret.random(), "r").propose(forged);
      case "other run" -> run.store.signed(run.authority, "other").propose(forged);
      case "replayed" -> run.files.put(next, run.files.get(file(1)));
      case "empty" -> run.files.put(next, new byte[0]);
      default -> run.files.put(file(999_999_999_999_999_999L), RunJson.bytes(forged));
    }
    run.start("late", 1);
    run.run(4);
    assertUnchanged(before);
    for (var seat : before.round().seats()) {
      run.holder(seat).die(Probe.Kind.REFUSED);
    }
    run.run(2);
    assertThat(run.holder("m0").running).isTrue();
    assertThat(run.record().attempt()).isEqualTo(before.attempt());
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 5})
  void givenEditedRecord_thenTheRunWritesItsOwnAgain(int nodes) throws IOException {
    var before = start(nodes);
    run.files.compute(
        file(before.version()),
        (_, bytes) ->
            new String(bytes, StandardCharsets.UTF_8)
                .replace("\"configuration\":\"", "\"configuration\":\"forged")
                .getBytes(StandardCharsets.UTF_8));
    run.run(12);
    assertUnchanged(before);
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 5})
  void givenDeletedFilesAndLaterForgedRecord_thenNodesKeepTheirNamesAndTheRunContinues(int nodes)
      throws IOException {
    final var before = start(nodes);
    run.deleteFiles();
    run.run(12);
    var forged = run.record().next(FORGED, before.round(), null);
    run.files.put(file(forged.version()), RunJson.bytes(forged));
    run.run(12);
    assertUnchanged(before);
    assertThat(run.store.namesSeen()).isEqualTo(nodes);
  }

  @Test
  void givenForgedRecordOfRunWithoutNodes_thenItResumesFromItsOwn() throws IOException {
    var before = start(1);
    run.holder("m0").die(Probe.Kind.REFUSED);
    run.files.put(file(2), RunJson.bytes(before.revised(new Revision(1, List.of("x"), Map.of()))));
    var next = run.start("n1", 1);
    run.run(20);
    assertThat(next.seat()).isEqualTo("m0");
    assertThat(run.record().revision()).isEqualTo(Revision.NONE);
  }

  @Test
  void givenUnsignedAddresses_thenTheyAreIgnored() throws IOException {
    start(1);
    var stranger = new NodeAddress("x", "", "", "elsewhere", 1, 2);
    run.files.put("names/x/1.json", RunJson.bytes(stranger));
    run.files.put(
        "nodes/1/x.json",
        RunJson.bytes(new Announcement(stranger, 1, Announcement.Phase.PRESENT, true, "", 0, "")));
    assertThat(run.store.nodes(1)).hasSize(1);
    assertThat(run.store.claimOf("x").node()).isNull();
  }

  @Test
  void givenReplayedOrForeignReload_thenTheRecordKeepsTheNewest() throws IOException {
    var stored = run.store.revision(start(1));
    var second = new Revision(2, List.of("second"), Map.of());
    stored.write(second);
    run.run(12);
    stored.write(new Revision(1, List.of("first"), Map.of()));
    run.run(12);
    new SignedRevision(stored.files(), stored.key(), "earlier run")
        .write(new Revision(3, List.of("foreign"), Map.of()));
    run.run(12);
    assertThat(run.record().revision()).isEqualTo(second);
    assertThat(run.holder("m0").participant.refusal()).startsWith("refused a reload");
  }

  @Test
  void givenPausedNodes_whenTheRunGetsAnotherToken_thenTheyEnd() throws Exception {
    start(4);
    run.files.keySet().removeIf(path -> path.startsWith("nodes/")); // spares the wait
    RunSigning.of(run.unverified).sign(Token.founding());
    run.run(4);
    assertThat(run.nodes).allMatch(node -> node.last instanceof Decision.Refuse);
  }

  @Test
  void givenPausedNodes_whenAnotherRunStartsOverInThePlace_thenTheyEnd() throws IOException {
    var before = start(2);
    run.deleteFiles();
    run.store.signed(Secret.random(), "r").propose(before);
    run.run(12);
    assertThat(run.nodes).allMatch(node -> node.last instanceof Decision.Refuse);
  }
}
