package dev.muster.master.budget;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Last words of real programs; | ends a line. */
final class StartupErrorTest {
  private static final String TRACE = "Traceback (most recent call last):\n  File \"t.py\"\n";

  private static Failure failure(int code, String error) {
    return new Failure(
        new WorkerId(new NodeId("a"), 0),
        0,
        new Generation(1),
        -1,
        FailureKind.USER_ERROR,
        Exit.code(code),
        error.replace("TRACE ", TRACE).replace('|', '\n'));
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = ';',
      value = {
        "1; TRACE ModuleNotFoundError: No module named 'x'; ModuleNotFoundError: No module named"
            + " 'x'",
        "1; TRACE ImportError: cannot import name 'a' from 'b'|sys:1: a warning;"
            + " ImportError: cannot import name 'a' from 'b'",
        "1;   File \"t.py\", line 3|    def (|        ^|SyntaxError: invalid syntax;"
            + " SyntaxError: invalid syntax",
        "1; TRACE FileNotFoundError: [Errno 2] No such file or directory: 'data.txt';"
            + " FileNotFoundError: [Errno 2] No such file or directory: 'data.txt'",
        "1; /usr/bin/python3: No module named trainer; /usr/bin/python3: No module named trainer",
        "2; usage: t.py [-h] --lr LR|t.py: error: unrecognized arguments: --lrr;"
            + " t.py: error: unrecognized arguments: --lrr",
        "2; python3: can't open file '/x/t.py': [Errno 2] No such file or directory;"
            + " python3: can't open file '/x/t.py': [Errno 2] No such file or directory",
        "127; run.sh: line 3: nvidia-smi: command not found;"
            + " run.sh: line 3: nvidia-smi: command not found",
      })
  void givenAProgramThatCannotBegin_whenItFails_thenItIsSeenAndNamed(
      int code, String error, String headline) {
    var failure = failure(code, error);
    assertThat(StartupError.is(failure)).isTrue();
    assertThat(failure.headline()).isEqualTo(headline);
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = ';',
      value = {
        "1; TRACE OSError: [Errno 98] Address already in use",
        "1; TRACE RuntimeError: CUDA error: out of memory",
        "1; TRACE ConnectionRefusedError: [Errno 111] Connection refused",
        "1; TRACE OSError: [Errno 116] Stale file handle: 'data'",
        "1; TRACE mine.ImportError: of a user",
        "1; no words of Python",
        "2; ''",
        "127; cannot start worker: no free slot: slots=2",
      })
  void givenWhatMayPass_whenItFails_thenItMayBeTriedAgain(int code, String error) {
    assertThat(StartupError.is(failure(code, error))).isFalse();
  }
}
