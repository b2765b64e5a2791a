package dev.muster.state.storage;

import dev.muster.state.storage.Verification.Finding;
import java.io.IOException;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Predicate;

/**
 * Signs checkpoints that a run has not signed itself. It reads their tensors of bytes and replaces
 * their manifests. A damaged checkpoint stays as it is. Several processes may do this at once while
 * the run is stopped.
 *
 * @param say gets a line for each checkpoint that is not signed yet
 */
public record Adoption(CheckpointStorage storage, CheckpointKey key, Consumer<String> say) {
  /** Returns the steps of the checkpoints that the key has not signed, newest first. */
  public List<Long> foreignSteps() throws IOException {
    var steps = new ArrayList<Long>();
    for (long step : storage.steps().reversed()) {
      manifest(step).flatMap(key::objection).ifPresent(_ -> steps.add(step));
    }
    return steps;
  }

  /** Signs the checkpoints of an earlier release, which have no signature at all. */
  public void signUnsigned() throws IOException {
    sign(manifest -> manifest.shards().stream().allMatch(shard -> shard.signature().isEmpty()));
  }

  /** Signs all checkpoints, for a user who vouches for them. */
  public void signAll() throws IOException {
    sign(manifest -> key.objection(manifest).isPresent());
  }

  /** An old checkpoint that cannot be read must not keep the run from resuming with the newest. */
  private void sign(Predicate<Manifest> chosen) throws IOException {
    boolean isNewest = true;
    for (long step : storage.steps().reversed()) {
      try {
        var manifest = manifest(step);
        if (manifest.isEmpty() || chosen.test(manifest.get()) && !sign(manifest.get())) {
          continue;
        }
        isNewest = false;
      } catch (IOException e) {
        if (isNewest) {
          throw e;
        }
        say.accept("cannot sign the checkpoint of step %d: %s".formatted(step, e.getMessage()));
      }
    }
  }

  /** Returns false if the checkpoint is damaged. */
  private boolean sign(Manifest manifest) throws IOException {
    long step = manifest.step();
    say.accept("signing the checkpoint of step " + step);
    var digests = new ArrayList<String>();
    var findings = new VerifiedReader(storage, manifest).digest(digests::add);
    if (findings.stream().map(Finding::kind).anyMatch(Verification.Kind.UNREADABLE::equals)) {
      throw new IOException("cannot read the checkpoint: step=" + step + " reason=" + findings);
    }
    if (!findings.isEmpty()) {
      say.accept("the checkpoint of step %d is damaged, and stays: %s".formatted(step, findings));
      return false;
    }
    var shards = new ArrayList<Manifest.Shard>();
    for (var shard : manifest.shards()) {
      var shardDigests = digests.get(shards.size());
      shards.add(key.sign(manifest.run(), step, manifest.generation(), shard, shardDigests));
    }
    // Another node may have been faster, and its run may have replaced or deleted the step since.
    if (manifest(step).filter(manifest::equals).isPresent()) {
      storage.replaceManifest(step, ManifestJson.encode(manifest.with(shards)));
    }
    return true;
  }

  private Optional<Manifest> manifest(long step) throws IOException {
    try {
      return Optional.of(CheckpointReader.manifest(storage, step));
    } catch (NoSuchFileException | DamagedCheckpointException none) {
      return Optional.empty();
    }
  }
}
