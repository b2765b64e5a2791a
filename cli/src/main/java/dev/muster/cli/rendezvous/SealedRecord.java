package dev.muster.cli.rendezvous;

import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.tls.StorageKey;
import dev.muster.protocol.topology.Mesh;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.Set;
import java.util.TreeMap;

/**
 * The stored form of a {@link RunRecord}. All of it is encrypted, since a script's arguments may be
 * secrets. In addition, it has in clear the fields that a reader without the key needs: the state
 * of the run, and digests by which a run that gets another token still recognizes its job. Pure but
 * for the nonce.
 */
public final class SealedRecord {
  private static final String DIGEST = "sha256:";
  private static final Set<String> SHOWN =
      Set.of(
          "mode",
          "seed",
          "steps",
          "muster.data.range-size",
          "muster.worker.settings." + Mesh.SETTING);

  private SealedRecord() {}

  /** Lists the visible fields one by one, so that a new field of the record is hidden. */
  static byte[] encode(StorageKey key, String path, RunRecord record) throws IOException {
    var job = new TreeMap<>(record.job());
    job.replaceAll(
        (name, value) -> SHOWN.contains(name) || isDigest(value) ? value : digest(value));
    var attempt = record.attempt();
    var shown = new LinkedHashMap<String, Object>();
    shown.put("version", record.version());
    shown.put("name", record.name());
    shown.put("id", record.id());
    shown.put("job", job);
    shown.put("firstWorkers", record.firstWorkers());
    shown.put(
        "attempt",
        new Attempt(
            attempt.launch(), attempt.authority(), "", attempt.workers(), attempt.joinable()));
    shown.put("epoch", record.round());
    shown.put("outcome", record.outcome());
    shown.put("revision", record.revision().withNumberOnly());
    return key.seal(path, RunJson.bytes(shown), RunJson.bytes(record));
  }

  /** Returns whether a value of {@link RunRecord#job}, which may be a digest, is the given one. */
  public static boolean matches(String stored, String given) {
    return given != null
        && (stored.equals(given) || isDigest(stored) && stored.equals(digest(given)));
  }

  /** Returns whether a value of {@link RunRecord#job} was read without the run's key. */
  public static boolean isDigest(String value) {
    return value.startsWith(DIGEST);
  }

  private static String digest(String value) {
    try {
      var bytes = value.getBytes(StandardCharsets.UTF_8);
      return DIGEST + HexFormat.of().formatHex(MessageDigest.getInstance("SHA-256").digest(bytes));
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("every JDK has SHA-256", e);
    }
  }
}
