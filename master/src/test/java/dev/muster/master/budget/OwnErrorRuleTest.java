package dev.muster.master.budget;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.SpecFixtures;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class OwnErrorRuleTest {
  private static JobSpec job(int maxRestarts, boolean javaTrainer) {
    var worker = SpecFixtures.cpuWorker(javaTrainer, List.of("train"), Map.of(), Map.of(), 4096);
    var hang = new JobSpec.Hang(3, 1);
    return SpecFixtures.unsavedJob(
        "job", 0, 9, 2, 2, 0, true, maxRestarts, 9, 1, 1, 1, 1, hang, List.of(), worker);
  }

  /** A limit of -1 is the default, and a negative exit code stands for a signal. */
  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          -1 | false | false | 1   | PermissionError: 401                            | false
          -1 | false | false | 3   | ''                                              | false
          -1 | false | false | 1   | ConnectionRefusedError: Connection refused      | false
          -1 | false | true  | 1   | PermissionError: 401                            | true
          -1 | true  | false | 1   | java.lang.IllegalStateException                 | true
          3  | false | false | 1   | PermissionError: 401                            | true
          0  | false | true  | 1   | PermissionError: 401                            | false
          -1 | false | false | -9  | ''                                              | true
          -1 | false | false | 137 | Killed                                          | true
          -1 | false | false | 1   | DataLoader worker is killed by signal: Killed.  | true
          -1 | false | false | 1   | RuntimeError: Connection closed by peer         | true
          -1 | false | false | 1   | DistBackendError: remote process exited         | true
          """)
  void givenFailure_whenJudged_thenOnlyAnOwnErrorWithoutStateEndsTheJobUnasked(
      int limit, boolean javaTrainer, boolean resumable, int code, String error, boolean restarts) {
    var job = job(limit, javaTrainer);
    var exit = code < 0 ? Exit.signal(-code) : Exit.code(code);
    var kind = FailureKind.classify(exit, error, false).orElseThrow();
    var worker = new WorkerId(new NodeId("n0"), 0);
    var failure = new Failure(worker, 0, new Generation(1), 5, kind, exit, error);
    var charged = RestartBudget.of(RestartBudget.Limits.of(job)).charge(failure);

    assertThat(OwnErrorRule.judge(charged, failure, job, resumable))
        .isInstanceOf(restarts ? Verdict.Restart.class : Verdict.Failed.class);
  }
}
