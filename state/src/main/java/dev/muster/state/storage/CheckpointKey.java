package dev.muster.state.storage;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.muster.protocol.wire.Secret;
import dev.muster.state.storage.Verification.Finding;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.Optional;
import javax.crypto.Mac;

/**
 * Signs the shards of a run's checkpoints, so that no rank unpickles bytes that the run has not
 * written.
 *
 * <p>A signature is an HMAC-SHA256 of the run's name, the step, the generation, the place and type
 * of each tensor, and the {@link BlockDigests}. The process that writes a shard signs it, because
 * its entry passes through the storage on its way into the manifest. Pure; any thread.
 */
public final class CheckpointKey {
  private final Secret key;

  /** Derives the key from the secret that all agents of a run have. */
  public CheckpointKey(Secret ofRun) {
    key = ofRun.derived("checkpoints");
  }

  /** Returns the entry of a shard with these digests and its signature. */
  Manifest.Shard sign(
      String run, long step, long generation, Manifest.Shard shard, String digests) {
    var mac = key.mac();
    add(mac, run);
    add(mac, step, generation, shard.rank(), shard.sizeBytes(), shard.tensors().size());
    add(mac, shard.file());
    for (var tensor : shard.tensors()) {
      add(mac, tensor.name());
      add(mac, tensor.dtype().name());
      add(mac, tensor.offset(), tensor.shape().size());
      tensor.shape().forEach(side -> add(mac, side));
      for (long[] side : tensor.box().bounds()) {
        add(mac, side);
      }
    }
    add(mac, digests);
    return shard.signed(digests, HexFormat.of().formatHex(mac.doFinal()));
  }

  /** Returns why the checkpoint must not be loaded; empty if this key has signed all its shards. */
  public Optional<String> objection(Manifest manifest) {
    return manifest.shards().stream()
        .filter(shard -> !verifies(manifest, shard))
        .findFirst()
        .map(shard ->
            shard.signature().isEmpty()
                ? "it has no signature"
                : "it was changed, or signed with another token");
  }

  /** Returns the findings about a checkpoint, with one more if it is whole but not signed. */
  public Verification verify(CheckpointStorage storage, Verification found) throws IOException {
    var findings = new ArrayList<>(found.findings());
    if (found.valid()) {
      objection(CheckpointReader.manifest(storage, found.step()))
          .map(why -> new Finding(Verification.Kind.DAMAGED, CheckpointStorage.MANIFEST, why))
          .ifPresent(findings::add);
    }
    return new Verification(found.step(), findings);
  }

  private boolean verifies(Manifest manifest, Manifest.Shard shard) {
    var expected =
        sign(manifest.run(), manifest.step(), manifest.generation(), shard, shard.blockSha256());
    return MessageDigest.isEqual(
        expected.signature().getBytes(UTF_8), shard.signature().getBytes(UTF_8));
  }

  private static void add(Mac mac, String text) {
    var bytes = text.getBytes(UTF_8);
    add(mac, bytes.length);
    mac.update(bytes);
  }

  private static void add(Mac mac, long... numbers) {
    var bytes = ByteBuffer.allocate(numbers.length * Long.BYTES);
    bytes.asLongBuffer().put(numbers);
    mac.update(bytes);
  }
}
