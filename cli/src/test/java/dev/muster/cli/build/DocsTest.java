package dev.muster.cli.build;

import static java.util.stream.Collectors.joining;
import static java.util.stream.Collectors.toSet;
import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The manual's links lead somewhere, and the messages that it quotes exist. */
class DocsTest {
  private static final Path HOME =
      Path.of(System.getProperty("muster.home", "..")).toAbsolutePath().normalize();

  private static final List<Path> PAGES = files(path -> path.endsWith(".md"));
  private static final List<Path> SOURCES =
      files(path -> path.matches("(.*/src/main|python/muster|scripts)/.*\\.(java|py|conf|sh|js)"));

  @Test
  void givenAllPages_thenTheirLinksLeadToFilesAndHeadings() {
    assertThat(PAGES).contains(HOME.resolve("README.md"));
    assertThat(PAGES.stream().flatMap(DocsTest::brokenLinks)).isEmpty();
  }

  @Test
  void givenLinksToNothing_thenTheyAreFound(@TempDir Path folder) throws IOException {
    var text = "# A `b`, c\n[1](#a-b-c) [2](#gone) [3](gone.md) [4](page.md#a-b-c)\n";
    assertThat(brokenLinks(Files.writeString(folder.resolve("page.md"), text)))
        .extracting(line -> line.substring(line.lastIndexOf(' ') + 1))
        .containsExactly("#gone", "gone.md");
  }

  @Test
  void givenSourcesThatNamePages_thenThesePagesExist() {
    assertThat(SOURCES.stream().flatMap(file -> matches("(docs/[\\w/-]+\\.md)", read(file))))
        .isNotEmpty()
        .allSatisfy(page -> assertThat(HOME.resolve(page)).exists());
  }

  @Test
  void givenTheManual_thenTheReadmeLeadsToAnIndexOfAllPages() {
    var docs = HOME.resolve("docs");
    var index = docs.resolve("README.md");
    var manual = PAGES.stream().filter(page -> page.startsWith(docs) && !page.equals(index));
    assertThat(read(HOME.resolve("README.md"))).contains("(docs/README.md)");
    assertThat(read(index))
        .contains(manual.map(page -> "(" + docs.relativize(page) + ")").toList());
  }

  @Test
  void givenTheMessagesOfTroubleshooting_thenEachIsInTheSources() {
    var sources =
        SOURCES.stream().map(DocsTest::read).collect(joining()).replaceAll("\"\\s+\\+ \"", "");
    var quoted =
        matches("(?m)^\\| (`.*?`) \\|", read(HOME.resolve("docs/troubleshooting.md")))
            .flatMap(cell -> matches("`(.*?)`", cell))
            .toList();
    assertThat(quoted).hasSizeGreaterThan(20);
    assertThat(quoted.stream().filter(message -> !sources.contains(message))).isEmpty();
  }

  private static Stream<String> brokenLinks(Path page) {
    return matches("]\\(([^)\\s]+)\\)", prose(page))
        .filter(link -> !link.matches("[a-z]+:.*") && !resolves(page, link))
        .map(link -> page + ": " + link);
  }

  private static boolean resolves(Path page, String link) {
    var parts = link.split("#", 2);
    var target = parts[0].isEmpty() ? page : page.resolveSibling(parts[0]);
    return Files.exists(target) && (parts.length == 1 || anchors(target).contains(parts[1]));
  }

  /** As GitHub derives them from headings, and those that are written out. */
  private static Set<String> anchors(Path page) {
    var headings =
        matches("(?m)^#+ (.*)$", prose(page))
            .map(heading -> heading.replaceAll("<.*?>", "").strip().toLowerCase(Locale.ROOT))
            .map(heading -> heading.replaceAll("[^\\w -]", "").replace(' ', '-'));
    return Stream.concat(headings, matches("<a id=\"(.*?)\"", prose(page))).collect(toSet());
  }

  private static String prose(Path page) {
    return read(page).replaceAll("(?ms)^ *```.*?^ *```", "");
  }

  private static Stream<String> matches(String pattern, String text) {
    return Pattern.compile(pattern).matcher(text).results().map(match -> match.group(1));
  }

  private static List<Path> files(Predicate<String> wanted) {
    var found = new ArrayList<Path>();
    collect(HOME, wanted, found);
    return found;
  }

  private static void collect(Path folder, Predicate<String> wanted, List<Path> found) {
    try (var entries = Files.newDirectoryStream(folder)) {
      for (var entry : entries) {
        var path = HOME.relativize(entry).toString();
        if (!Files.isDirectory(entry)) {
          if (wanted.test(path)) {
            found.add(entry);
          }
        } else if (!path.matches("(.*/)?(target|runs|dist|\\.[^/]+)")
            && !Files.exists(entry.resolve("pyvenv.cfg"))) {
          collect(entry, wanted, found);
        }
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static String read(Path file) {
    try {
      return Files.readString(file);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
