package dev.muster.state.storage;

import static java.nio.charset.StandardCharsets.UTF_8;

import dev.muster.protocol.tls.Sealing;
import dev.muster.protocol.wire.Secret;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;

/**
 * The user's changes to a run, as one small file for each change. The files are encrypted, since a
 * script's arguments may be secrets. Any thread, and any number of processes.
 *
 * @param ofRun the secret that all agents of the run have
 */
public record ChangeLog(SmallFiles files, Secret ofRun) {
  private static final String FOLDER = "changes";

  /**
   * One change.
   *
   * @param atMs since 1970
   * @param step the last step before the change
   */
  public record Change(long atMs, long step, String text) {}

  /** Adds a change, unless the log has the same text for that step. */
  public void add(long step, String text) throws IOException {
    var name = HexFormat.of().formatHex(ofRun.derive("change " + step + " " + text), 0, 12);
    var content = "%s %s %s".formatted(System.currentTimeMillis(), step, text);
    files.create(FOLDER + "/" + name, sealing().seal(content.getBytes(UTF_8)).getBytes(UTF_8));
  }

  /** Returns the changes that this secret can decrypt, the oldest first. */
  public List<Change> list() throws IOException {
    var changes = new ArrayList<Change>();
    for (var name : files.list(FOLDER)) {
      files
          .read(FOLDER + "/" + name)
          .flatMap(sealed -> sealing().open(new String(sealed, UTF_8)))
          .map(content -> new String(content, UTF_8).split(" ", 3))
          .map(words -> new Change(Long.parseLong(words[0]), Long.parseLong(words[1]), words[2]))
          .ifPresent(changes::add);
    }
    changes.sort(Comparator.comparingLong(Change::atMs));
    return changes;
  }

  private Sealing sealing() {
    return new Sealing(ofRun.derived(FOLDER));
  }
}
