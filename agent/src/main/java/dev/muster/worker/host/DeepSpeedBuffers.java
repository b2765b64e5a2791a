package dev.muster.worker.host;

import dev.muster.protocol.local.ToWorker;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.zip.CRC32;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Removes the buffer that DeepSpeed's all-reduce on CPUs creates in shared memory for one worker.
 * DeepSpeed never does, and names it after MASTER_PORT, so each restart would leave 69 MB per rank.
 */
final class DeepSpeedBuffers {
  private static final Logger LOG = LoggerFactory.getLogger(DeepSpeedBuffers.class);
  private static final String NAME = "/dev/shm/deepspeed_allreduce_buffer_%s_%s_%s_%d";

  private final Map<String, String> variables = new HashMap<>(System.getenv());
  private final Set<Path> files = ConcurrentHashMap.newKeySet();

  /** For a worker that gets these variables in addition to the agent's. */
  DeepSpeedBuffers(Map<String, String> variables) {
    this.variables.putAll(variables);
  }

  /** The worker starts with this rank. */
  void expect(int rank) {
    expect(variables.get("MASTER_ADDR"), variables.get("MASTER_PORT"), rank);
  }

  /** The worker joins this group, and sets its variables as muster/_agent/torchrun.py does. */
  void expect(ToWorker.Form form) {
    if (!mayCreate()) {
      return;
    }
    var leader = form.leaders() == null || form.leaders().isEmpty() ? "" : form.leaders().get(0);
    int colon = leader.lastIndexOf(':');
    var run = new CRC32();
    run.update(variables.get("MUSTER_RUN_ID").getBytes(StandardCharsets.UTF_8));
    long port =
        WorkerEnvironment.FIRST_PORT
            + (run.getValue() + form.generation()) % WorkerEnvironment.PORTS;
    expect(
        variables.getOrDefault("MASTER_ADDR", colon > 0 ? leader.substring(0, colon) : "127.0.0.1"),
        variables.getOrDefault("MASTER_PORT", Long.toString(port)),
        form.rank());
  }

  private void expect(String address, String port, int rank) {
    if (!mayCreate()) {
      return;
    }
    try {
      var user = Files.getAttribute(Path.of("/proc/self"), "unix:uid");
      var file = Path.of(NAME.formatted(user, address, port, rank));
      if (Files.notExists(file)) { // otherwise another job has made it
        files.add(file);
      }
    } catch (IOException e) {
      LOG.info("DeepSpeed's buffer will stay in shared memory: cause={}", e.toString());
    }
  }

  /** DeepSpeed uses shared memory only with this variable of its launcher. */
  private boolean mayCreate() {
    return variables.containsKey("LOCAL_SIZE");
  }

  /** The worker has ended. Peers keep what they have mapped. */
  void remove() {
    for (var file : files) {
      try {
        Files.deleteIfExists(file);
      } catch (IOException e) {
        LOG.warn("cannot remove DeepSpeed's buffer: file={}", file, e);
      }
    }
  }
}
