package dev.muster.worker.process;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.os.Gone;
import dev.muster.os.Posix;
import dev.muster.os.ProcessStat;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/** Descendants of this process whose parents end. */
@Timeout(60)
@Tag("slow")
@Tag("gate")
class SubreaperTest {
  private static long orphan(String program) throws Exception {
    var parent = new ProcessBuilder("sh", "-c", program + " >/dev/null 2>&1 & echo $!").start();
    Subreaper.leave(parent);
    long pid = Long.parseLong(new String(parent.getInputStream().readAllBytes()).strip());
    assertThat(parent.waitFor()).isZero();
    return pid;
  }

  @Test
  void givenAnOrphan_whenItEnds_thenItLeavesTheTableOfProcesses_orItsExitIsKnown()
      throws Exception {
    assertThat(Subreaper.adopt()).isTrue();
    long nobodys = orphan("sleep 0.1");
    Gone.until("no zombie is left", () -> ProcessStat.of(nobodys).isEmpty());
    long claimed = orphan("sleep 99");
    var begun = new CompletableFuture<Void>();
    var child = new AdoptedProcess(claimed, "mark", () -> begun.complete(null));
    child.go();
    assertThat(begun).isDone();
    Posix.kill(claimed, Posix.SIGTERM);
    assertThat(child.exit().get()).isEqualTo(128 + Posix.SIGTERM);
  }
}
