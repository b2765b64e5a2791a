package dev.muster.storage.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.state.storage.Storages;
import java.nio.file.AccessDeniedException;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A folder and an object store keep the same promises about small files. */
@Tag("slow")
@Tag("gate")
class SmallFilesTest {
  @RegisterExtension static final Store STORE = new Store();

  @TempDir Path folder;

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void givenWritersOfOneFile_thenOneCreatesItAndCheckpointsIgnoreIt(boolean remote)
      throws Exception {
    var place = remote ? STORE.uri() : folder.resolve("new").toString();
    var files = Storages.smallFiles(place);
    assertThat(files.list("a")).isEmpty();
    assertThat(files.read("a/b/1")).isEmpty();
    var writers =
        IntStream.range(0, 6)
            .<Callable<Integer>>mapToObj(
                i -> () -> files.create("a/b/1", new byte[] {(byte) i}) ? i : -1)
            .toList();
    // In an object store the race is the server's to decide, and this test server may not.
    try (var threads = Executors.newFixedThreadPool(remote ? 1 : writers.size())) {
      var winners = threads.invokeAll(writers).stream().map(Future::resultNow).filter(i -> i >= 0);
      assertThat(winners).containsExactly((int) files.read("a/b/1").orElseThrow()[0]);
    }
    files.write("a/c", new byte[] {1});
    files.write("a/c", new byte[] {2});
    assertThat(files.read("a/c").orElseThrow()).containsExactly(2);
    assertThat(files.list("a")).containsExactly("b", "c");
    assertThat(files.list("")).containsExactly("a");
    assertThat(Storages.open(place).steps()).isEmpty();
    files.delete("a/c");
    files.delete("a/c");
    assertThat(files.list("a")).containsExactly("b");
  }

  @Test
  void givenNoSuchBucket_thenTheErrorIsDefinite() {
    assertThatThrownBy(() -> Storages.smallFiles(STORE.uri("absent/run")).list("a"))
        .isInstanceOf(AccessDeniedException.class)
        .hasMessageContaining("create the bucket absent");
  }
}
