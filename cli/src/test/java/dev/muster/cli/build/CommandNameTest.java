package dev.muster.cli.build;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;

/** An installation has no {@code ./muster}, so no message, page or setting may name it. */
class CommandNameTest {
  private static final Path HOME = Path.of(System.getProperty("muster.home", ".."));
  private static final Pattern JAVA_COMMENT = Pattern.compile("\\s*(/\\*|\\*|//).*");

  @Test
  void givenWhatIsInstalled_whenSearched_thenOnlyShellLineNamesTheCommandOfClones()
      throws IOException {
    var files = new ArrayList<>(List.of(HOME.resolve("application.conf")));
    files.addAll(below(HOME.resolve("python/muster")));
    try (var modules = Files.list(HOME)) {
      for (var module : modules.toList()) {
        files.addAll(below(module.resolve("src/main")));
      }
    }
    var naming = new ArrayList<String>();
    for (var file : files) {
      if (Files.readAllLines(file, StandardCharsets.ISO_8859_1).stream()
          .anyMatch(line -> line.contains("./muster") && !JAVA_COMMENT.matcher(line).matches())) {
        naming.add(file.getFileName().toString());
      }
    }
    assertThat(naming)
        .as("write \"muster\", or ShellLine.muster for a line to paste")
        .containsExactly("ShellLine.java");
  }

  private static List<Path> below(Path folder) throws IOException {
    if (!Files.isDirectory(folder)) {
      return List.of();
    }
    try (var files = Files.walk(folder)) {
      return files.filter(f -> Files.isRegularFile(f) && !f.toString().endsWith(".pyc")).toList();
    }
  }
}
