package dev.muster.state.restore;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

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
  void givenAMismatch_thenTheReadIsNotRepeated() {
    var other = new UnusableStateException(UnusableStateException.Reason.OTHER_TENSOR, "w");
    assertThatThrownBy(() -> read(1, other)).isSameAs(other);
  }
}
