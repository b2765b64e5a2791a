package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.Programs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;

/**
 * A copy of an installed Python library, as a later release with other private names might be. All
 * but the changed files are links.
 */
final class RenamedLibrary {
  private final Path original;
  private final Path copy;

  /** Links the library that this Python has into a folder, which goes on {@code PYTHONPATH}. */
  RenamedLibrary(String python, String library, Path sitePackages) throws IOException {
    var where = "import importlib.util as u; print(u.find_spec('%s').origin)".formatted(library);
    var found = Programs.output(List.of(python, "-c", where), Await.LONG);
    original = Path.of(found.orElseThrow().strip()).getParent();
    copy = Files.createDirectories(sitePackages).resolve(library);
    Files.createSymbolicLink(copy, original);
  }

  /** Gives a name another in these files, whose paths are relative to the library's folder. */
  RenamedLibrary rename(String name, String... files) throws IOException {
    var word = Pattern.compile("\\b" + name + "\\b");
    for (var file : files) {
      var path = copy.resolve(file);
      unshare(path.getParent());
      unshare(path.resolveSibling("__pycache__")); // Python would write into the original's
      var source = Files.readString(path);
      assertThat(source).as(file).containsPattern(word);
      Files.delete(path);
      Files.writeString(path, word.matcher(source).replaceAll(name + "_renamed"));
    }
    return this;
  }

  /** Replaces the link to a folder, and those above it, by folders of links. */
  private void unshare(Path folder) throws IOException {
    if (!folder.equals(copy)) {
      unshare(folder.getParent());
    }
    if (Files.isSymbolicLink(folder)) {
      Files.delete(folder);
      Files.createDirectory(folder);
      try (var entries = Files.newDirectoryStream(original.resolve(copy.relativize(folder)))) {
        for (var entry : entries) {
          Files.createSymbolicLink(folder.resolve(entry.getFileName()), entry);
        }
      }
    }
  }
}
