package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.SkippedBatches;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster.Stored;
import dev.muster.worker.agent.AgentEvent.CheckpointsListed;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class GenerationStartsTest {
  private static final CheckpointsListed LISTED = new CheckpointsListed(List.of(at(1, 40)), "");

  @TempDir Path place;
  private final Stores stores = new Stores();
  private final GenerationStarts starts = new GenerationStarts(() -> stores.of(place.toString()));

  private static Stored at(long generation, long step) {
    return new Stored(new Generation(generation), step);
  }

  private void begins(long generation, long step, Long... skipped) {
    var member = new Member(new WorkerId(new NodeId("a"), 0), 0);
    var group = new Group(new Generation(generation), List.of(member));
    var form = new ToAgent.Form(group, step, -1, List.of());
    starts.record(form.without(new SkippedBatches(List.of(skipped))));
  }

  @Test
  void givenRollbackAndLateWriter_whenListed_thenTheNewestHistoryRemains() {
    begins(1, 0);
    begins(2, 90);
    begins(4, 40, 40L, 60L);
    begins(3, 95);
    starts.record(new ToAgent.RecordDoubts(List.of("they\ndiffer", "again")));
    assertThat(starts.addTo(LISTED))
        .isEqualTo(
            new CheckpointsListed(
                LISTED.stored(),
                "",
                List.of(at(1, 0), at(4, 40)),
                List.of(40L, 60L),
                List.of("they differ", "again")));
  }

  @Test
  void givenGroupThatTriesAnOlderState_thenLaterStatesAreGivenUpOnlyAtTheMastersOrder() {
    begins(1, 0);
    begins(2, 90);
    var group =
        new Group(new Generation(3), List.of(new Member(new WorkerId(new NodeId("a"), 0), 0)));
    var restore = new ToAgent.Restore(ToAgent.Medium.STORAGE, new Generation(1));
    starts.record(
        new ToAgent.Form(
            group,
            40,
            -1,
            List.of(0),
            restore,
            List.of(),
            0,
            List.of(),
            List.of(),
            Map.of(),
            null));
    assertThat(starts.addTo(LISTED).starts()).containsExactly(at(1, 0), at(3, 90));

    starts.record(new ToAgent.DiscardStates(new Generation(2), 40));
    assertThat(starts.addTo(LISTED).starts()).containsExactly(at(1, 0), at(3, 40));
  }

  @Test
  void givenAnotherRunHasBegunThere_thenNothingIsRecorded() throws IOException {
    newestRecordIs("{\"id\":\"other\"}");
    begins(1, 0);
    starts.record(new ToAgent.RecordDoubts(List.of("they differ")));
    assertThat(starts.addTo(LISTED)).isEqualTo(LISTED);
  }

  @ParameterizedTest
  @ValueSource(strings = {"{\"version\":10,\"id\":\"own\"}", "", "null", "{}", "{\"id\":\"ot"})
  void givenOwnOrDamagedRecord_thenTheStartIsRecorded(String record) throws IOException {
    newestRecordIs(record);
    begins(1, 0);
    assertThat(starts.addTo(LISTED).starts()).containsExactly(at(1, 0));
  }

  private void newestRecordIs(String record) throws IOException {
    stores.belongTo("own");
    var folder = Files.createDirectories(place.resolve(".muster/record"));
    Files.writeString(folder.resolve("9.json"), "{\"id\":\"own\"}");
    Files.writeString(folder.resolve("10.json"), record);
  }

  @Test
  void givenTheFileCannotBeRead_whenListed_thenThatIsTheAnswerAndTheFileStays() throws IOException {
    begins(1, 0);
    var file = Files.writeString(place.resolve(".muster/generations"), "damaged");
    begins(2, 50);
    assertThat(starts.addTo(LISTED).problem()).contains(file.toString());
    assertThat(starts.addTo(LISTED).stored()).isEmpty();
    assertThat(file).hasContent("damaged");
  }

  @Test
  void givenDiscardedStates_whenListed_thenTheirBoundHoldsUntilTheNextGroupBegins() {
    begins(1, 0);
    begins(2, 40, 40L, 60L);
    starts.record(new ToAgent.DiscardStates(new Generation(2), 70));
    starts.record(new ToAgent.DiscardStates(new Generation(2), 80));
    assertThat(starts.addTo(LISTED).starts()).containsExactly(at(1, 0), at(2, 40), at(3, 70));
    assertThat(starts.addTo(LISTED).skipped()).containsExactly(40L, 60L);
    begins(3, 64);
    assertThat(starts.addTo(LISTED).starts()).containsExactly(at(1, 0), at(2, 40), at(3, 64));
  }

  @Test
  void givenStorageThatFailsForAWhile_whenItIsBack_thenNothingIsLost() throws IOException {
    final var obstacle = Files.createFile(place.resolve(".muster"));
    begins(1, 0);
    begins(2, 40, 40L, 60L);
    starts.record(new ToAgent.RecordDoubts(List.of("they differ")));
    Files.delete(obstacle);

    var listed = starts.addTo(LISTED);

    assertThat(listed.starts()).containsExactly(at(1, 0), at(2, 40));
    assertThat(listed.skipped()).containsExactly(40L, 60L);
    assertThat(listed.doubts()).containsExactly("they differ");
  }

  @Test
  void givenLateWriterWithFewerDoubts_thenAllDoubtsStay() {
    starts.record(new ToAgent.RecordDoubts(List.of("first", "second")));
    starts.record(new ToAgent.RecordDoubts(List.of("first")));

    assertThat(starts.addTo(LISTED).doubts()).containsExactly("first", "second");
  }
}
