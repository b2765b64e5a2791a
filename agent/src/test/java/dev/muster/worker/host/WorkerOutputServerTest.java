package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToAgent;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class WorkerOutputServerTest {
  private static final NodeId NODE = new NodeId("n0");
  private static final WorkerId WORKER = new WorkerId(NODE, 3);

  @TempDir Path logs;

  private String read(WorkerId worker, boolean errors, long from) {
    var desk = new WorkerOutputServer(NODE, logs, any -> 0, () -> null, null);
    var answer = desk.answer(new ToAgent.ReadOutput(1, worker, errors, from));
    return answer.problem().isEmpty() ? new String(answer.bytes()) : answer.problem();
  }

  @Test
  void givenALog_whenItIsReadFromAByteOn_thenTheRestComesAndThenNothing() throws IOException {
    var own = Files.createDirectory(logs.resolve("n0-3"));
    Files.writeString(own.resolve("stdout.log"), "step 1\nstep 2\n");
    Files.writeString(own.resolve("stderr.log"), "oh\n");
    assertThat(read(WORKER, false, 0)).isEqualTo("step 1\nstep 2\n");
    assertThat(read(WORKER, false, 7)).isEqualTo("step 2\n");
    assertThat(read(WORKER, false, 14)).isEmpty();
    assertThat(read(WORKER, true, 0)).isEqualTo("oh\n");
  }

  @Test
  void givenNoSuchWorker_whenItsLogIsWanted_thenTheAnswerSaysSo() {
    assertThat(read(new WorkerId(NODE, 9), false, 0))
        .isEqualTo("no log of that worker: worker=n0/9");
  }
}
