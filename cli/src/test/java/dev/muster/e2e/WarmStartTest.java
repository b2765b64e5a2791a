package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The ranks of tests import no framework themselves, and find what torchrun's ranks find. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class WarmStartTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private FrameworkRuns script(String framework, String log) {
    return new FrameworkRuns(muster, "preloaded.py", framework)
        .withoutSpares()
        .environment("PRELOADED_LOG", muster.directory().resolve(log).toString());
  }

  @ParameterizedTest
  @ValueSource(strings = {"trainer", "lightning", "accelerate"})
  void givenFramework_whenTestStartsItsScript_thenAllRanksAreForked(String framework) {
    var runs = script(framework, "forked.log");

    runs.assertSameAsTorchrun(runs.elastic());

    assertThat(runs.lines("forked.log")).containsExactly("True", "True", "True", "True");
    if (framework.equals("lightning")) { // of the three, only it reads the rank at its import
      assertThat(script(framework, "real.log").realTorchrun().underTorchrun())
          .isEqualTo(runs.underTorchrun());
      assertThat(runs.lines("real.log")).containsExactly("False", "False");
    }
  }
}
