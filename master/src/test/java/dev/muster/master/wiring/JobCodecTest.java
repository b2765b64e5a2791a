package dev.muster.master.wiring;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.journal.JobJournal;
import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.journal.JournalSnapshot;
import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.wire.RecordSchemas;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;

/** Journals outlive the version that wrote them. */
class JobCodecTest {
  private static final JournalEntry ENTRY =
      new JournalEntry(7, new JobEvent.StopRequested("enough"), List.of("a: b"));

  /** Maps each type number to its components with their types, or to its constants. */
  private static Map<Integer, List<String>> table(String shapes) {
    var table = new TreeMap<Integer, List<String>>();
    shapes
        .lines()
        .map(line -> List.of(line.split(" ")))
        .forEach(
            words -> table.put(Integer.valueOf(words.getFirst()), words.subList(1, words.size())));
    return table;
  }

  private static List<String> names(List<String> words) {
    return words.stream().map(word -> word.split(":")[0]).toList();
  }

  @Test
  void givenShapesOfVersion11_whenCompared_thenNothingLostItsNumberOrName() throws Exception {
    String then;
    try (var in = JobCodec.class.getResourceAsStream("journal-11.shapes")) {
      then = new String(in.readAllBytes(), StandardCharsets.UTF_8);
    }
    var now = table(RecordSchemas.current(JobJournal.registrations()).text());
    assertThat(then).hasLineCount(100);
    // A journal of that version holds no order to launch, and a reader skips the field that later
    // journals have.
    then = then.replace("102 worker:21 place:103?", "102 worker:21");
    table(then)
        .forEach((type, words) ->
            assertThat(names(now.getOrDefault(type, List.of("the type is gone"))))
                .as("type %s: journals of users hold these names; new ones may be added", type)
                .containsAll(names(words)));
  }

  @Test
  void givenTwoMasters_whenBothWrote_thenAThirdReadsAll() {
    var first = new JobCodec();
    var second = new JobCodec();
    var journal =
        List.of(
            first.encode(ENTRY), first.encode(ENTRY), second.encode(ENTRY), second.encode(ENTRY));
    assertThat(journal.get(1)).as("shapes are written once").hasSizeLessThan(100);
    var third = new JobCodec();
    assertThat(journal).allSatisfy(bytes -> assertThat(third.decode(bytes)).isEqualTo(ENTRY));
  }

  @Test
  void givenABalance_whenItIsTheFirstThatIsLeft_thenItAndAllAfterItAreRead() {
    var writer = new JobCodec();
    writer.encode(ENTRY);
    var balance = writer.encode(new JournalSnapshot(ENTRY, new byte[] {1, 2, 3}));
    var after = writer.encode(ENTRY);
    assertThat(balance).startsWith(JobCodec.BALANCE);
    var reader = new JobCodec();
    var read = (JournalSnapshot) reader.decode(balance);
    assertThat(JobCodec.isBalance(balance)).isTrue();
    assertThat(JobCodec.isBalance(after)).isFalse();
    assertThat(read.carried()).isEqualTo(ENTRY);
    assertThat(read.state()).containsExactly(1, 2, 3);
    assertThat(reader.decode(after)).isEqualTo(ENTRY);
  }

  @Test
  void givenAnEntryOfVersion11_whenRead_thenItIsThere() {
    var codec = new JobCodec();
    assertThat(Arrays.copyOf(codec.encode(ENTRY), 1)).containsExactly(JobCodec.SHAPES_AND_ENTRY);
    var plain = codec.encode(ENTRY);
    plain[0] = JobCodec.SHAPES_11;
    assertThat(new JobCodec().decode(plain)).isEqualTo(ENTRY);
  }
}
