package dev.muster.cli.process;

import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.StoredJob;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * Names {@code --store trainer}, once, when a rank fails on a port that is taken: it may be the
 * agent's store that holds it. Single-threaded.
 */
final class TakenPortHint {
  private static final int TAIL_BYTES = 16 * 1024;

  /** The words of the C library, of libuv and of gRPC, which JAX and TensorFlow use. */
  private static final Pattern TAKEN =
      Pattern.compile("(?i)address already in use|EADDRINUSE|failed to add port|no address added");

  private final RunFolder folder;
  private boolean shown;

  TakenPortHint(RunFolder folder) {
    this.folder = folder;
  }

  /** Returns the line to show after this event, if any. */
  Optional<String> after(Event event) {
    if (shown
        || !event.topic().equals("worker.exited")
        || event.text().contains("ended with exit code 0")
        || !(event.fields().get("worker") instanceof String worker)) {
      return Optional.empty();
    }
    try {
      shown = TAKEN.matcher(lastErrors(worker)).find() && agentServesStore();
    } catch (IOException | JobSpecException noLogOrJob) {
      return Optional.empty();
    }
    return Optional.of(
            "a rank found its port taken. Muster's agent serves PyTorch's store on MASTER_PORT; if"
                + " the script listens there itself, add --store trainer to muster run")
        .filter(_ -> shown);
  }

  private String lastErrors(String worker) throws IOException {
    var log = folder.logs().resolve(worker.replace('/', '-')).resolve("stderr.log");
    try (var in = Files.newInputStream(log)) {
      in.skipNBytes(Math.max(0, Files.size(log) - TAIL_BYTES));
      return new String(in.readNBytes(TAIL_BYTES), StandardCharsets.ISO_8859_1);
    }
  }

  private boolean agentServesStore() throws JobSpecException {
    var worker = StoredJob.inForce(folder, Map.of()).job().worker();
    return !worker.managed() && worker.store() == JobSpec.Store.AGENT;
  }
}
