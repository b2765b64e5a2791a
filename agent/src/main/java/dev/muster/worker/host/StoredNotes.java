package dev.muster.worker.host;

import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.tls.Sealing;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.UUID;
import java.util.regex.Pattern;

/**
 * The notes of a named run's ranks about their script. They are kept beside the checkpoints, since
 * a requeue may bring the run to hosts without its run folders. The ranks sign their notes
 * themselves; the notes are encrypted here, since they contain paths from the script's arguments.
 * Blocks for as long as the storage takes; any thread.
 *
 * @param runId keeps a later run in the same location from reading the notes
 * @param sealing null where all workers are threads of this JVM
 */
record StoredNotes(Stores.Opened storage, String runId, Sealing sealing) {
  static final String FOLDER = "notes";

  private static final Pattern NAME = Pattern.compile("[a-z0-9-]{1,64}");

  /** These notes describe the job, so they outlast a rewind, which gives the run another id. */
  private static final String OF_JOB = "job-";

  /** Returns the prefix of the file names of a run's notes. */
  static String prefixOf(String runId) {
    return UUID.nameUUIDFromBytes(runId.getBytes(StandardCharsets.UTF_8)) + ".";
  }

  /** Writes the note if the request has a text, and reads it otherwise. */
  ToWorker.Noted answer(FromWorker.Note request) {
    if (!NAME.matcher(request.name()).matches()) {
      return new ToWorker.Noted(null, "a note's name has only small letters, digits and hyphens");
    }
    var path = FOLDER + "/" + prefixOf(runId) + request.name();
    try {
      if (request.text() == null) {
        var found = storage.smallFiles().read(path);
        return new ToWorker.Noted(found.map(this::opened).orElse(null), null);
      }
      storage.requireOwn();
      var text = request.text();
      var stored = sealing == null ? text : sealing.seal(text.getBytes(StandardCharsets.UTF_8));
      storage.smallFiles().write(path, stored.getBytes(StandardCharsets.UTF_8));
      return new ToWorker.Noted(null, null);
    } catch (IOException | RuntimeException e) { // the rank waits for an answer
      return new ToWorker.Noted(null, e.toString());
    }
  }

  /**
   * A note of an earlier release is not encrypted. A note that cannot be decrypted is returned as
   * it is, and the rank checks its signature.
   */
  private String opened(byte[] stored) {
    var text = new String(stored, StandardCharsets.UTF_8);
    return Optional.ofNullable(sealing)
        .flatMap(own -> own.open(text))
        .map(bytes -> new String(bytes, StandardCharsets.UTF_8))
        .orElse(text);
  }
}
