package dev.muster.master.wiring;

import dev.muster.protocol.job.Revision;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.tls.StorageKey;
import dev.muster.state.storage.SmallFiles;
import java.io.IOException;
import java.util.Optional;

/**
 * A named run's last reload, beside its checkpoints. The seat holders soon copy it into the run's
 * record, after which deleting the file or putting back an older file changes nothing.
 *
 * @param runId tells the run from an earlier run with the same name and token
 */
public record SignedRevision(SmallFiles files, StorageKey key, String runId) {
  /** The name of the file. */
  public static final String FILE = "revision.json";

  /** What a user is told about a file that this run did not sign. */
  public static final String REFUSAL =
      "refused a reload that this run did not sign, and kept its own arguments; find out who can"
          + " write to the checkpoint location: file="
          + SmallFiles.FOLDER
          + "/"
          + FILE;

  /** Returns {@link Revision#NONE} if there is no file, and nothing if it is not authentic. */
  public Optional<Revision> read() throws IOException {
    var content = files.read(FILE).orElse(null);
    if (content == null) {
      return Optional.of(Revision.NONE);
    }
    return key.verifies(role(), content)
        ? Optional.of(RunJson.value(key.open(content), Revision.class))
        : Optional.empty();
  }

  /** Replaces the file. */
  public void write(Revision revision) throws IOException {
    var visible = RunJson.bytes(revision.withNumberOnly());
    files.write(FILE, key.seal(role(), visible, RunJson.bytes(revision)));
  }

  /** Encrypts the file if an earlier release has written it. */
  public void seal() throws IOException {
    var stored = read().filter(revision -> revision.number() > 0);
    if (stored.isPresent()) {
      write(stored.get());
    }
  }

  private String role() {
    return FILE + " of " + runId;
  }
}
