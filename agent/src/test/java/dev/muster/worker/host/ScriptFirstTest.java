package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ScriptFirstTest {
  @ParameterizedTest
  @CsvSource({
    "false, true, true, true",
    "false, false, true, false",
    "true, true, true, false",
    "true, false, true, false",
    "false, true, false, false",
  })
  void givenWhoCountsOnACheckpoint_thenItIsSkippedOnlyIfThatAllows(
      boolean managed, boolean isDefaultStorage, boolean isPeriodic, boolean skips) {
    assertThat(ScriptFirst.skips(managed, isDefaultStorage, isPeriodic)).isEqualTo(skips);
  }

  @ParameterizedTest
  @CsvSource({
    "'SafetensorError: I/O error: No space left on device (os error 28)', DISK",
    "'OSError: [Errno 122] Disk quota exceeded', UNMEASURED",
    "'[enforce fail at inline_container.cc:664] . unexpected pos 704 vs 598', UNMEASURED",
    "'unable to write to file </torch_1_2_0>: No space left on device (28)', SHARED_MEMORY",
    "'Bus error. This might be caused by insufficient shared memory (shm).', SHARED_MEMORY",
    "'CUDA out of memory', ",
  })
  void givenAnError_thenItShowsWhatIsFull(String error, Shortage shortage) {
    assertThat(Shortage.in(error).orElse(null)).isEqualTo(shortage);
  }
}
