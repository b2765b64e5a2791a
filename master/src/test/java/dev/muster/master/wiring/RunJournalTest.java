package dev.muster.master.wiring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.master.job.journal.JobJournal;
import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.journal.JournalSnapshot;
import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.wire.WireCodec;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A journal is read from the folder of its run, and what is wrong with one is said. */
class RunJournalTest {
  private static final JournalEntry STARTED =
      new JournalEntry(5, new JobEvent.Started(1, false, 0, false), List.of("job.detail: waiting"));
  private static final JournalEntry LOST =
      new JournalEntry(7, new JobEvent.LinkLost(new NodeId("n0"), "end of file"), List.of());

  @TempDir private Path directory;
  private RunFolder folder;

  @BeforeEach
  void create() throws IOException {
    folder = RunFolder.create(directory.resolve("r1"));
  }

  /** As releases up to a9c69ac7 did, with the columns that are read. */
  private void write(byte[]... payloads) throws SQLException {
    var table =
        "CREATE TABLE \"event_journal\" (\"sequence_number\" BIGINT, \"event_payload\" BLOB)";
    try (var open =
            DriverManager.getConnection(
                "jdbc:h2:file:" + folder.journal().resolve("master"), "", "");
        var create = open.createStatement()) {
      create.execute(table);
      var insert = open.prepareStatement("INSERT INTO \"event_journal\" VALUES (?, ?)");
      for (int n = 0; n < payloads.length; n++) {
        insert.setLong(1, n + 1L);
        insert.setBytes(2, payloads[n]);
        insert.execute();
      }
    }
  }

  private static byte[] encoded(JournalEntry entry) {
    return new JobCodec().encode(entry);
  }

  private void assertUnreadable(String... why) {
    assertThatThrownBy(() -> RunJournal.read(folder))
        .isInstanceOf(IOException.class)
        .hasMessageContainingAll(why);
  }

  @Test
  void givenEntries_whenRead_thenTheyComeBackInOrder() throws Exception {
    write(encoded(STARTED), encoded(LOST));
    assertThat(RunJournal.read(folder)).containsExactly(STARTED, LOST);
  }

  @Test
  void givenALogThatContinuesAnEarlierFile_whenRead_thenBothComeInOrder() throws Exception {
    write(encoded(STARTED));
    var entries = new ArrayList<>();
    RunJournal.read(folder, List.of(encoded(LOST)), entries::add);
    assertThat(entries).containsExactly(STARTED, LOST);
  }

  @Test
  void givenALogThatBeginsWithABalance_whenRead_thenTheEarlierFileIsNotOpened() throws Exception {
    Files.writeString(folder.journal().resolve("master.mv.db"), "damaged");
    var balance = new JobCodec().encode(new JournalSnapshot(STARTED, new byte[] {1}));
    var entries = new ArrayList<>();
    RunJournal.read(folder, List.of(balance), entries::add);
    assertThat(entries).singleElement().isInstanceOf(JournalSnapshot.class);
  }

  @Test
  void givenAnEarlierFileWithoutItsTable_whenRead_thenTheJournalIsEmpty() throws Exception {
    DriverManager.getConnection("jdbc:h2:file:" + folder.journal().resolve("master"), "", "")
        .close();
    assertThat(RunJournal.read(folder)).isEmpty();
  }

  @Test
  void givenNoJournal_whenRead_thenItSaysWhereItLooked() {
    assertUnreadable("no journal", folder.journal().toString());
  }

  @Test
  void givenAnotherFormat_whenRead_thenBothNumbersAreSaid() throws Exception {
    var other = encoded(LOST);
    other[0] = JobCodec.BALANCE + 1;
    write(encoded(STARTED), other);
    assertUnreadable("expected format=11 to 14 actual=15", "another version", "entry=2");
  }

  @Test
  void givenEntriesOfBeforeFormatsHadNumbers_whenRead_thenTheyAreCalledTheFirst() throws Exception {
    write(new WireCodec(JobJournal.registrations()).encode(STARTED));
    assertUnreadable("expected format=11 to 14 actual=", "another version");
  }

  @Test
  void givenADamagedEntry_whenRead_thenItsNumberIsSaid() throws Exception {
    var torn = encoded(STARTED);
    write(encoded(STARTED), java.util.Arrays.copyOf(torn, torn.length / 2));
    assertUnreadable("it is damaged", "entry=2");
  }

  @Test
  void givenADamagedFile_whenRead_thenItIsRefused() throws Exception {
    write(encoded(STARTED));
    var file = folder.journal().resolve("master.mv.db");
    Files.write(file, new byte[(int) Files.size(file)], StandardOpenOption.TRUNCATE_EXISTING);
    assertUnreadable("cannot be opened");
  }
}
