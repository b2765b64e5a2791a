package dev.muster.worker.host;

import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.wire.Secret;
import dev.muster.worker.store.StoreGate;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HexFormat;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;

/**
 * Gives PyTorch ranks what they need to authenticate each other: the key of the run, and for
 * elastic ranks the gate of this agent's stores. Thread-safe.
 */
final class ScriptAccess implements AutoCloseable {
  private final RankNetwork network;
  private final Path keyFile;
  private boolean isWritten; // until then, the file may have the key of a killed run
  private StoreGate gate; // null until the first elastic rank starts

  /**
   * Opens nothing yet.
   *
   * @param network null where workers are threads of this JVM
   * @param keyFile a file rather than a variable, because scripts log their environment
   */
  ScriptAccess(RankNetwork network, Path keyFile) {
    this.network = network;
    this.keyFile = keyFile;
  }

  /** Returns the environment variables for a worker that is about to start. */
  synchronized Map<String, String> variables(JobSpec.WorkerSpec worker) throws IOException {
    if (network == null || worker.managed() && !worker.ownGroups()) {
      return Map.of();
    }
    if (!isWritten || !Files.exists(keyFile)) {
      RunFiles.writeText(keyFile, network.key());
      isWritten = true;
    }
    if (!worker.managed()) {
      return Map.of("MUSTER_KEY_FILE", keyFile.toString());
    }
    if (gate == null) {
      gate = StoreGate.open(network.address(), Secret.of(HexFormat.of().parseHex(network.key())));
    }
    return Map.of("MUSTER_KEY_FILE", keyFile.toString(), "MUSTER_STORE", gate.endpoint());
  }

  /** Returns a value for {@code PYTHONHASHSEED} that is the same on all hosts of this run. */
  Optional<String> hashSeed() {
    return Optional.ofNullable(network)
        .map(ranks -> ("hash seed " + ranks.key()).getBytes(StandardCharsets.US_ASCII))
        .map(bytes -> Integer.toUnsignedString(UUID.nameUUIDFromBytes(bytes).hashCode()));
  }

  @Override
  public synchronized void close() throws IOException {
    if (gate != null) {
      gate.close();
    }
    Files.deleteIfExists(keyFile);
  }
}
