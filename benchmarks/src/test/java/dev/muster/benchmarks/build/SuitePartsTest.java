package dev.muster.benchmarks.build;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.lang.reflect.AnnotatedElement;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.platform.commons.annotation.Testable;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.HierarchyTraversalMode;

/**
 * Every test belongs to a part of {@code .ci/parts}. A unit test that Surefire finds always does:
 * it is either slow or not. This module is built last, so it sees the real runs of all modules.
 */
class SuitePartsTest {
  private static final Path HOME = Path.of(System.getProperty("muster.home", "..")).normalize();

  /** Parts that select tests of other parts, or unit tests. */
  private static final Set<String> NOT_OF_ONE_RUN = Set.of("gate", "units", "simulator", "newest");

  /** Parts that may take a method out of the part of its class. */
  private static final Set<String> INSTEAD = Set.of("versions", "campaigns");

  private static List<String> partsOf(Set<String> tags, Set<String> parts) {
    var named =
        tags.stream().filter(parts::contains).filter(tag -> !NOT_OF_ONE_RUN.contains(tag)).toList();
    var instead = named.stream().filter(INSTEAD::contains).toList();
    return instead.isEmpty() ? named : instead;
  }

  @Test
  void givenRealRuns_whenTheirTagsAreRead_thenEachHasOnePartAndNoPartIsEmpty() throws Exception {
    var parts = new TreeSet<String>();
    Files.readAllLines(HOME.resolve(".ci/parts")).stream()
        .filter(line -> !line.startsWith("#"))
        .forEach(line -> parts.add(line.split(" ")[0]));
    var runs = tagsOfRealRuns();

    assertThat(runs)
        .allSatisfy((test, tags) ->
            assertThat(partsOf(tags, parts))
                .as("%s needs the tag of one part of .ci/parts", test)
                .hasSize(1));
    parts.removeAll(Set.of("units", "simulator"));
    parts.add("smoke");
    assertThat(runs.values().stream().flatMap(Set::stream).distinct())
        .containsExactlyInAnyOrderElementsOf(parts);
  }

  @Test
  void givenJavaTests_whenSurefireLooksForThem_thenItFindsEach() throws IOException {
    var hasTests = Pattern.compile("(?m)^ +@(Test|ParameterizedTest|RepeatedTest|TestFactory)\\b");
    var inherited = Pattern.compile("(?m)^(public )?(abstract class|interface) ");
    var found = new ArrayList<Path>();
    for (var file : files("glob:*/src/{test,fixtures}/java/**.java")) {
      var text = Files.readString(HOME.resolve(file));
      if (hasTests.matcher(text).find() && !inherited.matcher(text).find()) {
        found.add(file);
      }
    }

    assertThat(found).isNotEmpty().allMatch(file -> file.toString().endsWith("Test.java"));
  }

  @Test
  void givenPythonTests_whenPytestIsCalled_thenEachIsInOneOfItsFolders() throws IOException {
    assertThat(files("glob:**/test_*.py").stream().map(file -> file.getParent().toString()))
        .containsOnly(
            "python/tests",
            "python/tests/frameworks",
            "python/tests/loggers",
            "emulator",
            "scripts/suite/tests");
  }

  /** The properties {@code of.*} of a module's pom.xml select its real runs. */
  private static Map<String, Set<String>> tagsOfRealRuns() throws Exception {
    var tags = new TreeMap<String, Set<String>>();
    for (var module : List.of("cli", "benchmarks")) {
      var pom = Files.readString(HOME.resolve(module).resolve("pom.xml"));
      var patterns =
          Pattern.compile("<of\\.\\w+>([^<]+)").matcher(pom).results().map(found -> found.group(1));
      var any = String.join(",", patterns.toList()).replace(" ", "");
      for (var file : files("glob:" + module + "/src/test/java/{" + any + "}")) {
        var name = file.subpath(4, file.getNameCount()).toString().replace(".java", "");
        var type = Class.forName(name.replace('/', '.'), false, Tag.class.getClassLoader());
        for (var test :
            AnnotationSupport.findAnnotatedMethods(
                type, Testable.class, HierarchyTraversalMode.TOP_DOWN)) {
          tags.put(type.getSimpleName() + "#" + test.getName(), tagsOf(type, test));
        }
      }
    }
    return tags;
  }

  private static Set<String> tagsOf(AnnotatedElement... elements) {
    var tags = new TreeSet<String>();
    Stream.of(elements)
        .flatMap(each -> AnnotationSupport.findRepeatableAnnotations(each, Tag.class).stream())
        .forEach(tag -> tags.add(tag.value()));
    return tags;
  }

  /**
   * Returns paths relative to the checkout. Builds, runs and virtual environments are not searched.
   */
  private static List<Path> files(String glob) throws IOException {
    var matcher = HOME.getFileSystem().getPathMatcher(glob);
    var found = new ArrayList<Path>();
    var folders = new ArrayList<>(List.of(HOME));
    while (!folders.isEmpty()) {
      try (var entries = Files.newDirectoryStream(folders.removeLast())) {
        for (var entry : entries) {
          var relative = HOME.relativize(entry);
          if (Files.isDirectory(entry)) {
            if (!relative.toString().matches("(.*/)?(target|\\..*)|runs|dist|emulator/build")
                && !Files.exists(entry.resolve("pyvenv.cfg"))) {
              folders.add(entry);
            }
          } else if (matcher.matches(relative)) {
            found.add(relative);
          }
        }
      }
    }
    return found;
  }
}
