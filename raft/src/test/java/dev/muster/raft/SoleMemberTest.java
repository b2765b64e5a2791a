package dev.muster.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.BufferedReader;
import java.io.File;
import java.io.InputStreamReader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The log of a master that is alone, in a real file and a real process. */
@Tag("slow")
class SoleMemberTest {
  @TempDir Path folder;

  @Test
  void givenANewFolder_whenEntriesAreAppended_thenTheyAreAcknowledgedInOrderAndComeBackInOrder()
      throws Exception {
    List<Integer> acknowledged = Collections.synchronizedList(new ArrayList<>());
    var all = new CountDownLatch(200);
    try (var first = new SoleLog(folder)) {
      assertThat(first.entries()).isEmpty();
      for (int i = 0; i < 200; i++) {
        int entry = i;
        first.append(
            "entry " + i,
            false,
            () -> {
              acknowledged.add(entry);
              all.countDown();
            });
      }
      assertThat(all.await(30, TimeUnit.SECONDS)).isTrue();
    }
    assertThat(acknowledged).containsExactlyElementsOf(IntStream.range(0, 200).boxed().toList());

    try (var second = new SoleLog(folder)) {
      assertThat(second.entries())
          .containsExactlyElementsOf(IntStream.range(0, 200).mapToObj(i -> "entry " + i).toList());
    }
  }

  @Test
  void
      givenAWriterKilledWithSigkillTwice_whenTheJournalIsOpened_thenEveryAcknowledgedEntryIsThereOnceAndInOrder()
          throws Exception {
    int acknowledged = appendUntilKilled(150);
    acknowledged = Math.max(acknowledged, appendUntilKilled(150));

    var stored = SoleLog.stored(folder);
    try (var open = new SoleLog(folder)) {
      assertThat(open.entries()).isEqualTo(stored).hasSizeGreaterThan(acknowledged);
      assertThat(open.entries())
          .containsExactlyElementsOf(
              IntStream.range(0, open.entries().size()).mapToObj(Integer::toString).toList());
    }
  }

  @Test
  void givenAnotherMasterHasTheFile_whenOpened_thenItIsRefused() throws Exception {
    var child = appender();
    try (var lines = new BufferedReader(new InputStreamReader(child.getInputStream()))) {
      assertThat(lines.readLine()).startsWith("ack");

      assertThatThrownBy(() -> new SoleLog(folder)).hasMessageContaining("locked");
      assertThatThrownBy(() -> SoleLog.stored(folder)).hasMessageContaining("locked");
    } finally {
      child.destroyForcibly().waitFor();
    }
  }

  @Test
  void givenMoreCommitsThanOneSnapshotCovers_whenTheFileIsRead_thenItHasAllSinceTheBalance()
      throws Exception {
    var expected = IntStream.range(100, 5_200).mapToObj(Integer::toString).toList();
    try (var log = new SoleLog(folder)) {
      var durable = new Semaphore(0);
      for (int number = 0; number < 5_200; number++) {
        log.append(Integer.toString(number), number == 100, durable::release);
        durable.acquire();
      }
    }
    assertThat(SoleLog.stored(folder)).isEqualTo(expected);
  }

  /** Returns the last acknowledged number; the kill comes in the middle of further writes. */
  private int appendUntilKilled(int acknowledgements) throws Exception {
    var child = appender();
    int last = -1;
    try (var lines = new BufferedReader(new InputStreamReader(child.getInputStream()))) {
      for (int i = 0; i < acknowledgements; i++) {
        last = Integer.parseInt(lines.readLine().substring("ack ".length()));
      }
      child
          .toHandle()
          .destroyForcibly(); // Process.destroyForcibly would close the stream we still read
      for (String line = lines.readLine();
          line != null && line.matches("ack \\d+");
          line = lines.readLine()) {
        last = Integer.parseInt(line.substring("ack ".length()));
      }
    }
    return last;
  }

  private Process appender() throws Exception {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    return new ProcessBuilder(
            java,
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "--sun-misc-unsafe-memory-access=allow",
            "-cp",
            System.getProperty("java.class.path"),
            AppendForever.class.getName(),
            folder.toString())
        .redirectError(new File("/dev/null"))
        .start();
  }
}
