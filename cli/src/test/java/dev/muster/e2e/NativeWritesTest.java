package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The beginning of a script recreates a table through SQLite, which Muster cannot leave out. */
@Timeout(Await.TEST_SECONDS)
@Tag("habits")
class NativeWritesTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private FrameworkRuns runs() {
    return new FrameworkRuns(muster, "results_in_sqlite.py");
  }

  @Test
  void givenOneRank_whenItWritesBeforeTraining_thenNoSpareRunsTheScript() {
    var run = runs().ranks(1).elastic();
    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(run.output())
        .contains("spares cannot load ahead", "results.db through native code", "rows: 12");
  }

  @Test
  void givenOnlyRankZeroWrites_whenItIsReplaced_thenItsRowsStay() {
    var run = runs().withoutSpares().elastic("0@step=8");
    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(run.output())
        .contains("SIGKILL", "rows: 12")
        .doesNotContain("spares cannot load ahead");
  }
}
