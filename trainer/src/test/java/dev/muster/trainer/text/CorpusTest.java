package dev.muster.trainer.text;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.trainer.settings.InvalidSettingException;
import java.io.RandomAccessFile;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class CorpusTest {
  private static final long HUNDRED_GB = 100_000_000_000L;

  @TempDir Path folder;

  private static byte[] bytes(Text text) {
    var all = new byte[(int) text.sizeBytes()];
    text.read(0, all);
    return all;
  }

  private static Corpus load(Optional<String> file, int context) {
    return Corpus.load(file, Optional.empty(), context);
  }

  @Test
  void givenTheShippedText_whenLoaded_thenItIsTheOneWhoseSourceIsNamed() throws Exception {
    Corpus corpus = load(Optional.empty(), 64);
    MessageDigest digest = MessageDigest.getInstance("SHA-256");
    digest.update(bytes(corpus.training()));
    digest.update(bytes(corpus.heldOut()));
    assertThat(HexFormat.of().formatHex(digest.digest()))
        .isEqualTo("7185e78ea130fd873f69b2641c35c3ccbf9cb3128a5c69a6a1a62610e6360d4b");
    assertThat(corpus.heldOut().sizeBytes()).isEqualTo(101_947);
    assertThat(new String(bytes(corpus.training()), 0, 21, StandardCharsets.US_ASCII))
        .isEqualTo("Mat1:1 The book of th");
  }

  @Test
  void givenAFile_whenLoaded_thenItsLastTenthIsHeldOut() throws Exception {
    Path file = Files.writeString(folder.resolve("digits.txt"), "0123456789".repeat(10));
    Corpus corpus = load(Optional.of(file.toString()), 4);
    assertThat(corpus.name()).isEqualTo("digits.txt");
    assertThat(corpus.training().sizeBytes()).isEqualTo(90);
    assertThat(new String(bytes(corpus.heldOut()), StandardCharsets.US_ASCII))
        .isEqualTo("0123456789");
  }

  @Test
  void givenNoSuchFile_whenLoaded_thenTheMessageNamesIt() {
    String file = folder.resolve("absent.txt").toString();
    assertThatThrownBy(() -> load(Optional.of(file), 4))
        .isInstanceOf(InvalidSettingException.class)
        .hasMessageContaining("file=" + file);
  }

  @Test
  void givenAFolder_whenLoaded_thenItIsRefused() {
    assertThatThrownBy(() -> load(Optional.of(folder.toString()), 4))
        .isInstanceOf(InvalidSettingException.class);
  }

  @Test
  void givenAnEmptyFile_whenLoaded_thenTheMessageSaysHowMuchIsNeeded() throws Exception {
    Path file = Files.writeString(folder.resolve("empty.txt"), "");
    assertThatThrownBy(() -> load(Optional.of(file.toString()), 4))
        .isInstanceOf(InvalidSettingException.class)
        .hasMessageContaining("expectedBytes>=50 actualBytes=0");
  }

  @Test
  void givenTheShortestUsableFile_whenLoaded_thenBothPartsHoldAWindow() {
    Corpus corpus = Corpus.of("shortest", Text.of(new byte[50]), 4, null);
    assertThat(corpus.trainingWindows(4).count()).isEqualTo(11);
    assertThat(corpus.heldOutWindows(4).count()).isEqualTo(1);
    assertThatThrownBy(() -> Corpus.of("too short", Text.of(new byte[49]), 4, null))
        .isInstanceOf(InvalidSettingException.class);
  }

  @Test
  void givenWindows_whenWalked_thenEachByteButTheFirstIsATargetOnce() {
    Windows windows = new Windows("abcdefghi".getBytes(StandardCharsets.US_ASCII), 4);
    StringBuilder targets = new StringBuilder();
    for (long window = 0; window < windows.count(); window++) {
      for (int position = 1; position <= 4; position++) {
        targets.append((char) windows.at(window, position));
      }
    }
    assertThat(targets.toString()).isEqualTo("bcdefghi");
  }

  @Test
  void givenATextLargerThanAllMemory_whenLoaded_thenAnyWindowOfItIsRead() throws Exception {
    Path file = folder.resolve("long.txt");
    try (var sparse = new RandomAccessFile(file.toFile(), "rw")) {
      sparse.setLength(HUNDRED_GB);
      sparse.seek(HUNDRED_GB / 10 * 9 - 5);
      sparse.write("wxyz!last".getBytes(StandardCharsets.US_ASCII));
    }
    try (var corpus = load(Optional.of(file.toString()), 4)) {
      Windows windows = corpus.trainingWindows(4);
      assertThat(windows.count()).isEqualTo((HUNDRED_GB / 10 * 9 - 1) / 4);
      assertThat(windows.at(windows.count() - 1, 3)).isEqualTo('w');
      assertThat(windows.at(windows.count() - 1, 4)).isEqualTo('x');
      assertThat(corpus.heldOutWindows(4).at(0, 0)).isEqualTo('l');
      assertThat(Entropy.of(corpus).whole()).isFalse();
    }
  }

  @ParameterizedTest
  @CsvSource({
    "1f8b0800, gzip",
    "28b52ffd00, zstd",
    "504b03041400, zip",
    "fd377a585a00, xz",
    "425a6839314159265359a9f1, bzip2",
    "fffe61000a00, UTF-16",
    "61006200630064006500660067006800690061006200630064006500660067006800, UTF-16LE",
    "00610062006300640065006600670068006900610062006300640065006600670068, UTF-16BE"
  })
  void givenBytesThatAreNoUtf8Text_whenAskedFor_thenTheMessageSaysWhatToDo(String head, String kind)
      throws Exception {
    Path file = Files.write(folder.resolve(kind), HexFormat.of().parseHex(head));
    assertThatThrownBy(() -> Corpus.requireText(file.toString()))
        .isInstanceOf(InvalidSettingException.class)
        .hasMessageContainingAll("file=" + file, "is not UTF-8 text; unpack it, or convert it");
  }

  @ParameterizedTest
  @ValueSource(strings = {"BZh9 is a chemical", "PKZIP", "\u00ff\u00e9t\u00e9", "\u20ac"})
  void givenUtf8_whenAskedFor_thenItIsATextWhereverItsCharactersEnd(String text) throws Exception {
    Corpus.requireText(Files.writeString(folder.resolve("text"), text.repeat(5000)).toString());
  }

  @Test
  void givenAMarkedText_whenItIsAppendedTo_thenTheRunKeepsWhatItBeganWith() throws Exception {
    Path file = Files.writeString(folder.resolve("log.txt"), "0123456789".repeat(1000));
    var mark = Corpus.mark(file.toString());
    Files.writeString(file, "more", StandardOpenOption.APPEND);
    try (var corpus = Corpus.load(Optional.of(file.toString()), mark, 4)) {
      assertThat(corpus.sizeBytes()).isEqualTo(10_000);
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "0123", "abcdefghij"})
  void givenAMarkedText_whenAnotherTookItsPlace_thenTheMessageSaysWhatToDo(String other)
      throws Exception {
    Path file = Files.writeString(folder.resolve("text"), "0123456789".repeat(1000));
    var mark = Corpus.mark(file.toString());
    Files.writeString(file, other.repeat(1000));
    assertThatThrownBy(() -> Corpus.load(Optional.of(file.toString()), mark, 4))
        .hasMessageContaining("not the one that the run began with: file=" + file)
        .hasMessageContaining("--resume");
  }

  @Test
  void givenATextInUse_whenItIsCutShort_thenTheReadSaysSo() throws Exception {
    Path file = Files.writeString(folder.resolve("text"), "0123456789".repeat(1000));
    try (var corpus = load(Optional.of(file.toString()), 4)) {
      Windows windows = corpus.trainingWindows(4);
      assertThat(windows.at(1000, 0)).isEqualTo('0');
      Files.writeString(file, "0123456789");
      assertThatThrownBy(() -> windows.at(1001, 0))
          .hasMessageContaining("truncated during training: file=" + file);
      assertThatThrownBy(() -> windows.at(1001, 0)).isInstanceOf(IllegalStateException.class);
    }
  }
}
