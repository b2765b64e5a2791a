package dev.muster.protocol.job;

import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.typesafe.config.ConfigException;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/** A file within the limits is resolved, and a file past a limit is refused with its line. */
class ConfigFileTest {
  private static final String DEEP = "sections and lists are nested more than 32 deep";
  private static final String INSERTED = "substitutions insert more than 1 MiB";

  @TempDir Path folder;

  private static String lines(int count, IntFunction<String> line) {
    return IntStream.rangeClosed(1, count).mapToObj(line).collect(joining("\n", "", "\n"));
  }

  private static String chain(String first, int count, String form) {
    return "a0 = " + first + "\n" + lines(count, n -> "a" + n + " = " + form.formatted(n - 1));
  }

  static Stream<Arguments> pastLimits() {
    return Stream.of(
        Arguments.of("1", DEEP, "a{".repeat(20_000)),
        Arguments.of("33", DEEP, "a {\n".repeat(20_000)),
        Arguments.of("2", DEEP, "\na = " + "[".repeat(20_000)),
        Arguments.of("1", DEEP, "a.".repeat(20_000) + "a = 1"),
        Arguments.of("1", DEEP, "a = ${" + "b.".repeat(20_000) + "b}"),
        Arguments.of("2001", "a section has more than 2000 keys", lines(9_000, n -> n + " = 1")),
        Arguments.of("2001", "a section has more than 2000 keys", lines(9_000, n -> n + " {}")),
        Arguments.of("202", "there are more than 200 subst", chain("1", 9_000, "${a%d}")),
        Arguments.of("201", "there are more than 200 subst", "a += 1\n".repeat(9_000)),
        Arguments.of("1", "there are more than 500000 words", "a = [" + "1,".repeat(900_000)),
        Arguments.of("1[0-9]", INSERTED, chain("text", 60, "${a%1$d}${a%1$d}")),
        Arguments.of("1[0-9]", INSERTED, chain("[1]", 60, "[${a%1$d}, ${a%1$d}]")),
        Arguments.of("1[0-9]", INSERTED, chain("{}", 60, "{ x = ${a%1$d}, y = ${a%1$d} }")),
        Arguments.of("[0-9]+", INSERTED, "a = x\n" + "a = ${a}${a}\n".repeat(60)));
  }

  @ParameterizedTest(name = "[{index}] {1}")
  @MethodSource("pastLimits")
  void givenTextPastLimit_whenRead_thenFileLineAndCauseAreNamed(
      String line, String cause, String text) throws IOException {
    assertThat(errors(write("job.conf", text)))
        .containsPattern("job.conf:" + line + ": cannot be read: " + cause);
  }

  static Stream<String> atLimits() {
    return Stream.of(
        "a{".repeat(HoconLimits.DEPTH_MAX) + "}".repeat(HoconLimits.DEPTH_MAX),
        lines(HoconLimits.KEYS_MAX, n -> "k" + n + " = { a = 1.5 }"),
        "a = [" + "{ at = 1.5s, do = kill }\n".repeat(10_000) + "]",
        "a += 1\n".repeat(HoconLimits.SUBSTITUTIONS_MAX),
        lines(HoconLimits.SUBSTITUTIONS_MAX, n -> "a" + n + " = ${a" + (n + 1) + "}") + "a201 = 1",
        "a = \"%1$s\"\n# %1$s\n// %1$s\nb = \"\"\"\n%1$s\"\"\""
            .formatted("{[${a.\\\"".repeat(9_000) + " "));
  }

  @ParameterizedTest(name = "[{index}]")
  @MethodSource("atLimits")
  void givenTextWithinLimits_whenRead_thenItResolves(String text) throws IOException {
    assertThat(ConfigFile.parse(write("job.conf", text)).resolve().root()).isNotEmpty();
  }

  @Test
  void givenRandomSubstitutions_whenAccepted_thenTheResolvedTextIsWithinTheLimit() {
    var forms = List.of("%s%s", "[%s, %s]", "{ x = %s, y = %s }", "%s {} %s");
    int accepted = 0;
    int refused = 0;
    for (int seed = 0; seed < 200; seed++) {
      var random = new Random(seed);
      var form = forms.get(random.nextInt(forms.size()));
      IntFunction<String> earlier = n -> "${a" + Math.max(0, n - 1 - random.nextInt(3)) + "}";
      var text =
          (form.startsWith("%s%") ? "a0 = text\n" : "a0 = { z = 1 }\n")
              + lines(
                  1 + random.nextInt(60),
                  n -> "a" + n + " = " + form.formatted(earlier.apply(n), earlier.apply(n)));
      try {
        var resolved = ConfigFile.parse(text, "random").resolve().root().unwrapped().toString();
        assertThat(resolved.length())
            .as("seed %d", seed)
            .isLessThan(Substitutions.INSERTED_CHARS_MAX);
        accepted++;
      } catch (ConfigException e) {
        assertThat(e).as("seed %d", seed).hasMessageContaining(INSERTED);
        refused++;
      }
    }
    assertThat(List.of(accepted, refused)).allMatch(count -> count > 20);
  }

  @Test
  void givenSubstitutionsThatDoubleAcrossFiles_whenRead_thenRefused() throws IOException {
    var even = write("even.conf", "a0 = x\n" + lines(30, n -> doubling(2 * n)));
    var odd = write("odd.conf", lines(30, n -> doubling(2 * n - 1)));
    assertThat(errors(even, odd)).contains(INSERTED);
  }

  private static String doubling(int n) {
    return "a%d = ${a%2$d}${a%2$d}".formatted(n, n - 1);
  }

  @Test
  void givenHugeFiles_whenRead_thenRefused() throws IOException {
    var file = folder.resolve("huge.conf");
    try (var sparse = new RandomAccessFile(file.toFile(), "rw")) {
      sparse.setLength(3L << 30);
    }
    assertThat(errors(file)).contains("huge.conf: cannot be read: the file is too large");
    assertThat(errors(write("long.conf", "\n".repeat(UserText.LINES_MAX + 1))))
        .contains("long.conf: cannot be read: the file has more than 200000 lines");
  }

  @Test
  void givenIncludes_whenRead_thenTheyAreFoundBesideTheirFile() throws IOException {
    Files.createDirectory(folder.resolve("site"));
    write("site/base.conf", "include \"more\"\ninclude \"absent.conf\"\na = 1");
    write("site/more.conf", "b = 2");
    var other = write("other.json", "{\"c\": 3}");
    var text = "include \"site/base.conf\"\ninclude required(file(\"%s\"))".formatted(other);
    assertThat(ConfigFile.parse(write("job.conf", text)).root().unwrapped())
        .isEqualTo(Map.of("a", 1, "b", 2, "c", 3));
  }

  @Test
  void givenBadIncludes_whenRead_thenTheCauseIsNamed() throws IOException {
    assertThat(errors(write("loop.conf", "include \"loop.conf\""))).contains("include itself?");
    assertThat(errors(write("a.conf", "include required(\"no.conf\")")))
        .contains("no.conf does not");
    write("deep.conf", "a{".repeat(20_000));
    assertThat(errors(write("b.conf", "include \"deep.conf\""))).contains("deep.conf:1:", DEEP);
  }

  @Test
  void givenDeepValueOnTheCommandLine_whenRead_thenRefused() {
    var overrides = Map.of("muster.worker.command", "[".repeat(20_000));
    assertThatThrownBy(() -> JobSpecReader.read(List.of(), overrides)).hasMessageContaining(DEEP);
  }

  private Path write(String name, String text) throws IOException {
    return Files.writeString(folder.resolve(name), text);
  }

  private static String errors(Path... files) {
    try {
      return "accepted: " + JobSpecReader.read(List.of(files), Map.of()).job().name();
    } catch (JobSpecException e) {
      return e.getMessage();
    }
  }
}
