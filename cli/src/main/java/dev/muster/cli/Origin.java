package dev.muster.cli;

import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.CheckpointReader;
import dev.muster.state.storage.Manifest;
import dev.muster.state.storage.Verification;
import java.io.IOException;
import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;

/**
 * The checkpoint that {@code --from} names.
 *
 * @param manifest the checkpoint's manifest, against which its files' sizes were checked
 */
record Origin(CheckpointFolder folder, Manifest manifest) {
  private static final Pattern WITH_STEP =
      Pattern.compile("(?:(.+)@|(?:(.+)/)?step-)([0-9]{1,18})/?", Pattern.DOTALL);

  /**
   * Finds the checkpoint, and checks its signature if this host has the token of its run.
   *
   * @param text {@code RUN}, {@code RUN@STEP}, or the folder or URI of a step
   * @throws UserError there is no such checkpoint
   */
  static Origin find(String text) throws IOException {
    var parts = WITH_STEP.matcher(text);
    boolean hasStep = parts.matches();
    var where = !hasStep ? text : parts.group(1) != null ? parts.group(1) : parts.group(2);
    try {
      var folder = CheckpointFolder.find(Objects.requireNonNullElse(where, "./"));
      long step = hasStep ? Long.parseLong(parts.group(3)) : newest(folder);
      folder.requireComplete(step);
      var verification = new Catalog(folder.storage()).verify(step, Verification.Depth.SIZES);
      if (!verification.valid()) {
        throw UserError.failed(
            "the checkpoint of step %d is damaged: %s".formatted(step, verification.reason()));
      }
      var manifest = CheckpointReader.manifest(folder.storage(), step);
      CheckpointTrust.requireSigned(folder, manifest);
      return new Origin(folder, manifest);
    } catch (UserError e) {
      throw UserError.usage("nothing was started, because of --from: " + e.getMessage());
    }
  }

  private static long newest(CheckpointFolder folder) throws IOException {
    var catalog = new Catalog(folder.storage());
    if (catalog.newestStep() == 0) {
      throw UserError.failed(
          "no checkpoint is in %s; name a run, its checkpoint location, or a folder step-N"
              .formatted(folder.place()));
    }
    return catalog.newestStep();
  }

  /** Returns whether another manifest describes the same files. */
  boolean isOriginalOf(Manifest copy) {
    return copy.step() == manifest.step() && checksums(copy).equals(checksums(manifest));
  }

  private static List<Long> checksums(Manifest of) {
    return of.shards().stream().map(Manifest.Shard::crc32c).toList();
  }
}
