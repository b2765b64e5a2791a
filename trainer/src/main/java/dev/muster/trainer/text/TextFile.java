package dev.muster.trainer.text;

import java.io.EOFException;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.nio.file.attribute.FileTime;
import java.util.Optional;
import java.util.concurrent.TimeUnit;

/**
 * A text in a file that may be larger than all memory: each read asks for its own bytes. Not
 * mapped, because truncating a mapped file ends the process without a message; and no channel,
 * because an interrupt closes those.
 *
 * <p>Who writes to the file while it is trained on is told so: within a second when the text itself
 * has changed. What is appended is left out, and a file that was put in its place is not read: this
 * one keeps the former.
 */
final class TextFile implements Text, AutoCloseable {
  private static final long LOOK_NS = TimeUnit.SECONDS.toNanos(1);

  private final Path path;
  private final RandomAccessFile file;
  private final TextFingerprint mark;
  private Optional<Seen> seen;
  private long lookedNs = System.nanoTime();

  /** The file's size and modification time; a change means that it was written to or replaced. */
  private record Seen(long sizeBytes, FileTime modified) {}

  private TextFile(Path path, RandomAccessFile file, Optional<TextFingerprint> known)
      throws IOException {
    this.path = path;
    this.file = file;
    this.seen = seen();
    long bytes = file.length();
    this.mark =
        TextFingerprint.of(
            this, known.map(TextFingerprint::bytes).filter(was -> was <= bytes).orElse(bytes));
  }

  /**
   * Opens a file to train on.
   *
   * @param known the fingerprint of the text that the run began with
   * @throws ChangedTextException the file holds another one
   */
  static TextFile open(Path path, Optional<TextFingerprint> known) throws IOException {
    var file = new RandomAccessFile(path.toFile(), "r");
    try {
      var text = new TextFile(path, file, known);
      if (known.isPresent() && !known.get().equals(text.mark)) {
        throw new ChangedTextException(
            "the data file is not the one that the run began with: file=%s expected=%s actual=%s"
                .formatted(path, known.get(), text.mark));
      }
      return text;
    } catch (IOException | RuntimeException e) {
      file.close();
      throw e;
    }
  }

  /** The text is not what it was. */
  static final class ChangedTextException extends IllegalStateException {
    private ChangedTextException(String what) {
      super(
          what
              + "; restore the original text and resume with muster run --resume RUN, or start a"
              + " new run");
    }
  }

  TextFingerprint mark() {
    return mark;
  }

  @Override
  public long sizeBytes() {
    return mark.bytes();
  }

  @Override
  public void read(long from, byte[] into) {
    try {
      if (mark != null && System.nanoTime() - lookedNs > LOOK_NS) {
        look();
      }
      fill(from, into);
    } catch (EOFException e) {
      throw new ChangedTextException(
          "the data file was truncated during training: file=%s wanted=%d-%d"
              .formatted(path, from, from + into.length));
    } catch (IOException e) {
      throw new UncheckedIOException("cannot read the data file: file=" + path, e);
    }
  }

  private void fill(long from, byte[] into) throws IOException {
    file.seek(from);
    file.readFully(into);
  }

  private void look() throws IOException {
    lookedNs = System.nanoTime();
    var now = seen();
    if (!now.equals(seen)) {
      var actual = file.length() < mark.bytes() ? null : TextFingerprint.of(this, mark.bytes());
      if (!mark.equals(actual)) {
        throw new ChangedTextException(
            "the data file was written to while it was trained on: file=%s expected=%s actual=%s"
                .formatted(path, mark, actual == null ? file.length() + " bytes" : actual));
      }
      seen = now;
    }
  }

  /** Empty: it was removed, and lives on for who has it open. */
  private Optional<Seen> seen() {
    try {
      var now = Files.readAttributes(path, BasicFileAttributes.class);
      return Optional.of(new Seen(now.size(), now.lastModifiedTime()));
    } catch (IOException removed) {
      return Optional.empty();
    }
  }

  @Override
  public void close() throws IOException {
    file.close();
  }
}
