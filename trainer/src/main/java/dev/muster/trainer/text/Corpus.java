package dev.muster.trainer.text;

import dev.muster.trainer.settings.InvalidSettingException;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import java.nio.CharBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;

/**
 * A text as bytes, split into a training part and a held-out part: the last tenth. One thread.
 *
 * @param name for headers and reports
 * @param training first nine tenths
 * @param heldOut last tenth, never trained on
 * @param file behind it, to be closed; null for the shipped text
 */
public record Corpus(String name, Text training, Text heldOut, AutoCloseable file)
    implements AutoCloseable {
  private static final int HEAD_BYTES = 4096;
  private static final String SHIPPED = "new-testament-kjv.txt";
  private static final int HELD_OUT_SHARE = 10;

  /**
   * The text in {@code file}, or the shipped one. However long it is, little of it is read.
   *
   * @param mark as {@link #mark} gave it when the run began
   * @param context bytes of a window; both parts must hold at least one
   * @throws InvalidSettingException the file cannot be read or is too short
   * @throws IllegalStateException it holds another text than the one marked
   */
  public static Corpus load(Optional<String> file, Optional<String> mark, int context) {
    return file.map(path -> open(Path.of(path), mark, context)).orElseGet(() -> shipped(context));
  }

  /** By what the text is known again; empty when the file cannot be read. */
  public static Optional<String> mark(String file) {
    var path = Path.of(file);
    if (!Files.isRegularFile(path)) {
      return Optional.empty();
    }
    try (var text = TextFile.open(path, Optional.empty())) {
      return Optional.of(text.mark().toString());
    } catch (IOException unreadable) {
      return Optional.empty();
    }
  }

  static Corpus shipped(int context) {
    try (InputStream in = Corpus.class.getResourceAsStream(SHIPPED)) {
      return of("New Testament, King James Version", Text.of(in.readAllBytes()), context, null);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static Corpus open(Path path, Optional<String> mark, int context) {
    requireFile(path);
    try {
      var text = TextFile.open(path, mark.map(Corpus::parsed));
      try {
        return of(path.getFileName().toString(), text, context, text);
      } catch (InvalidSettingException e) {
        text.close();
        throw e;
      }
    } catch (IOException e) {
      throw unusable(path, "cannot be read: " + e);
    }
  }

  private static TextFingerprint parsed(String mark) {
    try {
      return TextFingerprint.parse(mark);
    } catch (IllegalArgumentException e) {
      throw new InvalidSettingException(
          "setting of the trainer is not usable: key=data-mark value="
              + mark
              + "; leave it away, Muster writes it");
    }
  }

  private static void requireFile(Path path) {
    if (!Files.exists(path)) {
      throw unusable(path, "does not exist");
    }
    if (Files.isDirectory(path)) {
      throw unusable(path, "is a folder; put its texts into one file: cat FOLDER/* > text.txt");
    }
    if (!Files.isRegularFile(path)) {
      throw unusable(
          path,
          "is a pipe or a device, and each rank reads the text by itself, in any order; write it to"
              + " a file first");
    }
    if (!Files.isReadable(path)) {
      throw unusable(path, "may not be read by this user");
    }
  }

  /**
   * For a new run: what the models would learn nothing from is refused.
   *
   * @throws InvalidSettingException its beginning is not UTF-8 text
   */
  public static void requireText(String file) {
    var path = Path.of(file);
    requireFile(path);
    try (var in = Files.newInputStream(path)) {
      if (Files.size(path) == 0) {
        throw new InvalidSettingException("the data is empty: file=" + path);
      }
      var head = ByteBuffer.wrap(in.readNBytes(HEAD_BYTES));
      var text = CharBuffer.allocate(HEAD_BYTES);
      if (StandardCharsets.UTF_8.newDecoder().decode(head, text, false).isError()
          || text.flip().toString().indexOf(0) >= 0) {
        throw unusable(path, "is not UTF-8 text; unpack it, or convert it with iconv");
      }
    } catch (IOException e) {
      throw unusable(path, "cannot be read: " + e);
    }
  }

  private static InvalidSettingException unusable(Path path, String why) {
    return new InvalidSettingException("cannot read the data: file=" + path + ": it " + why);
  }

  static Corpus of(String name, Text text, int context, AutoCloseable file) {
    long heldOut = text.sizeBytes() / HELD_OUT_SHARE;
    if (heldOut < context + 1) {
      throw new InvalidSettingException(
          "data is too short: name="
              + name
              + " expectedBytes>="
              + HELD_OUT_SHARE * (context + 1L)
              + " actualBytes="
              + text.sizeBytes()
              + " context="
              + context
              + "; give a longer text or a smaller context");
    }
    long split = text.sizeBytes() - heldOut;
    return new Corpus(name, text.part(0, split), text.part(split, text.sizeBytes()), file);
  }

  public Windows trainingWindows(int context) {
    return new Windows(training, context);
  }

  public Windows heldOutWindows(int context) {
    return new Windows(heldOut, context);
  }

  public long sizeBytes() {
    return training.sizeBytes() + heldOut.sizeBytes();
  }

  @Override
  public void close() {
    try {
      if (file != null) {
        file.close();
      }
    } catch (Exception e) {
      throw new IllegalStateException("cannot close the data file: name=" + name, e);
    }
  }
}
