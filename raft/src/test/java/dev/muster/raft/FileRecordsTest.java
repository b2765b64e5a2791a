package dev.muster.raft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Path;
import org.h2.mvstore.MVStore;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FileRecordsTest {
  @TempDir Path folder;

  @Test
  void givenRecords_whenTheProcessIsGone_thenWhatWasFlushedIsThere() throws IOException {
    var file = folder.resolve("log.mv");
    try (var records = FileRecords.open(file, true)) {
      records.put("a/1", new byte[] {1});
      records.put("a/2", new byte[] {2});
      records.put("b", new byte[] {3});
      records.flush();
      records.put("a/3", new byte[] {4});
    }
    try (var records = FileRecords.open(file, true)) {
      assertThat(records.below("a/")).containsOnlyKeys("a/1", "a/2");
      assertThat(records.get("b")).containsExactly(3);
    }
  }

  @Test
  void givenTheLogOfTheFirstVersion_whenOpened_thenItIsReadAndOfThisOneFromThenOn()
      throws IOException {
    var file = folder.resolve("log.mv");
    try (var records = FileRecords.open(file, true)) {
      records.put("a", new byte[] {1});
      records.flush();
    }
    try (var store = MVStore.open(file.toString())) {
      store.setStoreVersion(1);
    }
    try (var records = FileRecords.open(file, true)) {
      assertThat(records.get("a")).containsExactly(1);
      records.flush();
    }
    try (var store = MVStore.open(file.toString())) {
      assertThat(store.getStoreVersion()).isEqualTo(2);
    }
  }

  @Test
  void givenTheLogOfALaterVersion_whenOpened_thenItIsLeftAsItIs() throws IOException {
    var file = folder.resolve("log.mv");
    try (var records = FileRecords.open(file, true)) {
      records.put("a", new byte[] {1});
      records.flush();
    }
    try (var store = MVStore.open(file.toString())) {
      store.setStoreVersion(99);
    }
    assertThatThrownBy(() -> FileRecords.open(file, true))
        .isInstanceOf(IOException.class)
        .hasMessageContaining("expected=2 actual=99");
  }
}
