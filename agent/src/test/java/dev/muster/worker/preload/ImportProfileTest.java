package dev.muster.worker.preload;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What is learnt of imports, and where it is kept. */
class ImportProfileTest {
  @TempDir Path folder;

  private static ImportNotes notes(String text) {
    return ImportNotes.of(text);
  }

  @Test
  void givenNotesOfARank_whenRead_thenInOrder_andDamagedLinesAreLeft() {
    var notes = notes("import torch\nown 12 /a b.py\nimp\n\nlibraries /l\nimport os\nimport half");
    assertThat(notes.modules()).containsExactly("torch", "os");
    assertThat(notes.own()).containsExactly(Map.entry("/a b.py", "12"));
    assertThat(notes.libraries()).containsExactly("/l");
  }

  @Test
  void givenTwoStarts_whenMerged_thenTheOrderOfTheFirstStays() {
    var learnt =
        ImportProfile.NOTHING
            .with(notes("import b\nimport a\n"), Map.of("/x.py", "1"), Map.of())
            .withUnsafe(Map.of("a", "reads RANK"))
            .with(notes("import a\nimport c\n"), Map.of("/x.py", "2"), Map.of("/l", 5L));
    assertThat(learnt.modules()).containsExactly("b", "a", "c");
    assertThat(learnt.own()).containsEntry("/x.py", "2");
    assertThat(learnt.unsafe()).containsEntry("a", "reads RANK");
  }

  @Test
  void givenStartThatChangesAnotherVariable_whenMerged_thenItCountsAsNew() {
    var first = ImportProfile.NOTHING.with(notes("import a\npath /p\n"), Map.of(), Map.of());
    var second = first.with(notes("path /p\nvariable own HOME a\n"), Map.of(), Map.of());
    assertThat(second.changes()).containsExactly("path /p", "variable own HOME a");
    assertThat(second.exceeds(first)).isTrue();
    assertThat(second.with(notes("variable own HOME -\n"), Map.of(), Map.of()).exceeds(second))
        .isFalse();
  }

  @Test
  void givenExcludedModules_whenExplained_thenOneLinePerReason() {
    var reasons =
        Map.of("a", "reads RANK", "a.b", "reads RANK", "c", "reads RANK", "d", "imports a");
    assertThat(Exclusions.lines(reasons))
        .containsExactly("each rank imports a, c by itself: it reads RANK");
    assertThat(Exclusions.skipped(Map.of("a", "x", "b", "x", "c", "x", "torch", "x")))
        .containsExactly("each rank imports torch, a, b and 1 more by itself: x");
  }

  @Test
  void givenSeveralReasons_whenSummarized_thenOneLineNamesPyTorchAndTheFile() {
    var unsafe = Map.of("a", "reads RANK", "d", "imports a");
    var skipped = Map.of("torch", "t.py:2 runs before the import");
    assertThat(Exclusions.summary(unsafe, skipped, Path.of("f")))
        .contains("each rank imports torch by itself: t.py:2 runs before the import; more in f");
    assertThat(Exclusions.details(unsafe, skipped))
        .containsExactly(
            "a: it reads RANK", "d: it imports a", "torch: t.py:2 runs before the import");
  }

  @Test
  void givenAnEditedFile_whenItsImportsAreTheSame_thenItCountsAsTheSame() {
    var before = ImportLines.of("import a\nlr = 0.1\nfrom b import (\n    c,\n)\n");
    assertThat(ImportLines.of("import a\n\nlr = 0.2\nfrom b import (\n    c,\n)\nx = 1\n"))
        .isEqualTo(before);
    assertThat(ImportLines.of("import a\nlr = 0.1\nfrom b import (\n    d,\n)\n"))
        .isNotEqualTo(before);
    assertThat(ImportLines.of("lr = 0.1\nfrom b import (\n    c,\n)\n")).isNotEqualTo(before);
  }

  @Test
  void givenACache_whenItsFilesAreDamagedOrForeign_thenNothingIsKnown() throws Exception {
    var files = new ImportProfileCache(folder.resolve("cache"));
    var learnt = ImportProfile.NOTHING.with(notes("import a\n"), Map.of(), Map.of()).took(2.5);
    files.write("key", learnt);
    assertThat(files.read("key")).isEqualTo(learnt);
    assertThat(files.read("other").nothing()).isTrue();
    Path file;
    try (var all = Files.list(folder.resolve("cache"))) {
      file = all.findFirst().orElseThrow();
    }
    for (var text :
        List.of(
            "", "{", "[]", "null", "{\"format\":1,\"modules\":[\"a\"]}", "{\"format\":\"x\"}")) {
      Files.writeString(file, text);
      assertThat(files.read("key").nothing()).as(text).isTrue();
    }
    Files.writeString(file, "{\"format\":3,\"modules\":[\"a; b\",null,\"ok\"],\"later\":1}");
    assertThat(files.read("key").modules()).containsExactly("ok");
  }

  @Test
  void givenNoFolderToWrite_whenKept_thenNothingFails() throws Exception {
    var file = Files.writeString(folder.resolve("file"), "");
    var files = new ImportProfileCache(file.resolve("cache"));
    files.write("key", ImportProfile.NOTHING);
    assertThat(files.read("key").nothing()).isTrue();
    assertThat(ImportProfileCache.ofUser(Map.of()).read("key").nothing()).isTrue();
  }
}
