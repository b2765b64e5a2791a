package dev.muster.worker.runtime;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.local.ControlPage;
import dev.muster.state.storage.MovedBytes;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class StateTransferProgressTest {
  private final ControlPage page = ControlPage.inMemory();
  private final StateTransferProgress moves = new StateTransferProgress();

  private boolean progresses(long atMinute) {
    long before = page.progress();
    moves.look(page, TimeUnit.MINUTES.toNanos(atMinute));
    return page.progress() != before;
  }

  @Test
  void givenAStateThatIsMoved_whenLookedAt_thenItShowsProgressForHalfAnHour() {
    assertThat(progresses(1)).isFalse();
    try (var _ = moves.begin(TimeUnit.MINUTES.toNanos(2))) {
      assertThat(progresses(2)).isTrue();
      assertThat(progresses(7)).isTrue(); // a save of 5 minutes
      assertThat(progresses(31)).isTrue();
      assertThat(progresses(33)).isFalse();
    }
    assertThat(progresses(3)).isFalse();
  }

  @Test
  void givenAMoveOfHours_whenBytesKeepComing_thenItShowsProgress() {
    try (var _ = moves.begin(0)) {
      MovedBytes.add(1);
      assertThat(progresses(120)).isTrue();
    }
  }
}
