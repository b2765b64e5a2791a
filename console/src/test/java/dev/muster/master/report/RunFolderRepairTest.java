package dev.muster.master.report;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.core.Observation;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFixtures;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The result is written, and the loss is reported, whatever became of the run folder. */
class RunFolderRepairTest {
  private static final Result RESULT =
      RunFixtures.calmResult(
          RunState.SUCCEEDED, 0, "", 1, 1, 0, "", List.of(), null, null, List.of(), 0);

  @TempDir Path runs;
  private RunFolder folder;
  private RunFolderOutlet outlet;

  @BeforeEach
  void start() throws IOException {
    folder = RunFolder.create(runs.resolve("r1"));
    Files.writeString(folder.job(), "muster {}");
    Files.writeString(folder.journalOfRound(0), "");
    outlet = new RunFolderOutlet(folder);
    outlet.event(Event.of(1, new Observation("first", "before", Map.of())));
  }

  @AfterEach
  void close() throws IOException {
    outlet.close();
  }

  private List<String> finish() throws IOException {
    outlet.result(RESULT);
    assertThat(folder.result()).exists();
    return new EventTail(folder.events()).poll().stream().map(Event::text).toList();
  }

  private static void delete(Path tree) throws IOException {
    try (var paths = Files.walk(tree)) {
      for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(path);
      }
    }
  }

  @Test
  void givenIntactFolder_whenRunEnds_thenNoLossIsReported() throws IOException {
    assertThat(finish()).containsExactly("before");
  }

  @Test
  void givenDeletedFolder_whenRunEnds_thenJobAndEventsAreBack() throws IOException {
    delete(folder.root());

    var events = finish();

    assertThat(events).hasSize(2).startsWith("before");
    assertThat(events.getLast()).contains("the run folder " + folder.root() + " was deleted");
    assertThat(folder.job()).hasContent("muster {}");
    assertThat(folder.samplesIncomplete()).exists();
  }

  @Test
  void givenDeletedLogsAndJournal_whenRunEnds_thenBothAreNamed() throws IOException {
    delete(folder.logs());
    delete(folder.journal());

    assertThat(finish().getLast()).contains("deleted: logs, journal/epoch-0.mv", "--resume");
    assertThat(folder.logs()).isDirectory();
  }

  @Test
  void givenRenamedFolder_whenRunEnds_thenResultIsInTheNewPlace() throws IOException {
    Path renamed = Files.move(folder.root(), runs.resolve("r2"));

    assertThat(finish().getLast()).contains("was moved to " + renamed.toRealPath());
    assertThat(new RunFolder(renamed).result()).exists();
  }
}
