package dev.muster.protocol.run;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;

/** {@code history.jsonl}: one {@link Sample} a line. One writer. */
public final class SampleLog {
  private final Path file;
  private boolean started; // this writer has written

  /** Creates a log backed by {@code file}, which need not exist. */
  public SampleLog(Path file) {
    this.file = file;
  }

  /** Adds a line; what a former writer left unfinished stays a line of its own. */
  public void append(Sample sample) throws IOException {
    var line = new String(RunJson.bytes(sample), StandardCharsets.UTF_8) + "\n";
    if (!Files.exists(file)) {
      Files.createFile(
          file, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
    } else if (!started) {
      line = "\n" + line;
    }
    started = true;
    Files.writeString(file, line, StandardOpenOption.APPEND);
  }

  /** All of them, oldest first; lines that are none are skipped, and a missing file has none. */
  public List<Sample> read() throws IOException {
    var samples = new ArrayList<Sample>();
    var lines = new LineTail(file);
    for (var some = lines.poll(); !some.isEmpty(); some = lines.poll()) {
      for (var line : some) {
        try {
          if (!line.isBlank()) {
            samples.add(RunJson.value(line.getBytes(StandardCharsets.UTF_8), Sample.class));
          }
        } catch (IOException torn) {
          // its writer is gone, and the next line stands on its own
        }
      }
    }
    return samples;
  }
}
