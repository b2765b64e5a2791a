package dev.muster.state.restore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class StorageRetriesTest {
  private final StorageRetries retries = new StorageRetries(List.of(Duration.ZERO, Duration.ZERO));
  private int attempts;

  private int read(int failures, IOException error) throws IOException {
    attempts = 0;
    return retries.read(() -> {
      if (++attempts <= failures) {
        throw error;
      }
      return attempts;
    });
  }

  @Test
  void givenStorageThatIsAwayForAMoment_thenTheSameCheckpointIsRead() throws IOException {
    assertThat(read(2, new IOException("stale file handle"))).isEqualTo(3);
  }

  @Test
  void givenAReadThatHasGivenUp_thenOlderOnesGetOneAttemptUntilOneSucceeds() throws IOException {
    var away = new IOException("stale file handle");
    assertThatThrownBy(() -> read(9, away)).isSameAs(away);
    assertThatThrownBy(() -> read(1, away)).isSameAs(away);
    assertThat(read(0, away)).isEqualTo(1);
    assertThat(read(1, away)).isEqualTo(2);
  }

  @Test
  void givenFailedRead_thenOnlyStorageThatHasNoCheckpointAtAllIsAway(@TempDir Path folder)
      throws IOException {
    var gone = new IOException("no such file");
    StorageRetries.Read<Void> fails =
        () -> {
          throw gone;
        };
    assertThatThrownBy(() -> retries.read(fails, () -> Storages.open(folder.toString())))
        .hasMessage("[outage] no such file");
    Files.createDirectory(folder.resolve("step-7"));
    assertThatThrownBy(() -> retries.read(fails, () -> Storages.open(folder.toString())))
        .isSameAs(gone);
  }

  @Test
  void givenAMismatch_thenTheReadIsNotRepeated() {
    var other = new UnusableStateException(UnusableStateException.Reason.OTHER_TENSOR, "w");
    assertThatThrownBy(() -> read(1, other)).isSameAs(other);
  }
}
