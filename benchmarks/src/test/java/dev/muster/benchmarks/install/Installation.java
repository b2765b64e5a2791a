package dev.muster.benchmarks.install;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.Programs;
import dev.muster.e2e.Await;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Muster as users get it: built once for all tests of this JVM by the README's command, in a fresh
 * clone, and unpacked into a read-only folder. Commands run with no environment but their own, and
 * as another user if the tests run as root.
 *
 * <p>The variable {@code MUSTER_TEST_DIST} names a {@code dist} folder to test instead.
 */
final class Installation {
  static final Path SOURCES = Path.of(System.getProperty("muster.home", ".."));

  private static final long MINUTES_MAX = 20;
  private static final String NOBODY = "65534";
  private static final String DIST = "MUSTER_TEST_DIST";
  private static final Duration STEP_OR_END = Duration.ofSeconds(90);
  private static final Pattern TRAINS =
      Pattern.compile("(?s)training (starts|resumes) .*\\nstep [1-9]");
  private static Installation packed;
  private static Path programs;

  private final Path root;

  private Installation(Path root) {
    this.root = root;
  }

  static synchronized Installation packed() throws Exception {
    if (packed == null) {
      var root = Files.createTempDirectory("muster-installation-");
      Runtime.getRuntime().addShutdownHook(new Thread(() -> delete(root)));
      sh("chmod 755 '" + root + "'");
      var made = new Installation(root);
      made.linkRepository();
      if (System.getenv(DIST) == null) {
        made.build();
      }
      sh("mkdir '" + made.home() + "'");
      sh("tar xf '%s' --strip-components=1 -C '%s'".formatted(made.file(".tar.xz"), made.home()));
      sh("chmod -R a-w '" + made.home() + "'");
      packed = made;
    }
    return packed;
  }

  /** The clone has the files of the work tree, so that uncommitted changes are tested too. */
  private void build() throws Exception {
    var clone =
        """
        set -e
        git clone -q --shared --no-checkout "$0" clone
        git -C clone reset -q
        git -C "$0" ls-files -coz --exclude-standard |
          tar -C "$0" --null --ignore-failed-read -T - -cf - | tar -C clone -xf -
        """;
    output(root, Map.of(), List.of("sh", "-c", clone, SOURCES.toRealPath().toString()));
    output(root.resolve("clone"), maven(), List.of("./muster", "package"));
  }

  /** Links to all that the user's local repository holds but Muster, so nothing is downloaded. */
  private void linkRepository() throws IOException {
    var users = Path.of(System.getProperty("user.home"), ".m2", "repository");
    var source = Path.of(System.getProperty("localRepository", users.toString()));
    link(source, repository(), "dev");
    link(source.resolve("dev"), repository().resolve("dev"), "muster");
  }

  private static void link(Path from, Path to, String except) throws IOException {
    Files.createDirectories(to);
    for (var name : Files.isDirectory(from) ? names(from) : List.<String>of()) {
      if (!name.equals(except)) {
        Files.createSymbolicLink(to.resolve(name), from.resolve(name));
      }
    }
  }

  private Path repository() {
    return root.resolve("repository");
  }

  /** The environment in which Maven has a local repository without anything of Muster. */
  Map<String, String> maven() {
    var options = System.getenv().getOrDefault("MAVEN_OPTS", "");
    return Map.of("MAVEN_OPTS", options + " -Dmaven.repo.local=" + repository());
  }

  /** The one built file whose name ends so. */
  Path file(String ending) throws IOException {
    var dist = root.resolve(System.getenv().getOrDefault(DIST, "clone/dist"));
    var found = names(dist).stream().filter(name -> name.endsWith(ending)).toList();
    assertThat(found).as("*%s in %s", ending, names(dist)).hasSize(1);
    return dist.resolve(found.getFirst());
  }

  Path home() {
    return root.resolve("a home");
  }

  /** An empty folder of the user who runs the commands. */
  Path folder() throws Exception {
    var folder = Files.createTempDirectory(root, "of-user-");
    if (isRoot()) {
      sh("chown " + NOBODY + " '" + folder + "'");
    }
    return folder;
  }

  private static boolean isRoot() {
    return "root".equals(System.getProperty("user.name"));
  }

  /** What coreutils and util-linux have, and nothing else: neither Java nor Python nor gzip. */
  private static synchronized Path fewPrograms() throws Exception {
    if (programs == null) {
      var few = Files.createTempDirectory("muster-programs-");
      Runtime.getRuntime().addShutdownHook(new Thread(() -> delete(few)));
      sh("chmod 755 '" + few + "'");
      for (var name :
          ("base64 cat cksum cut dirname flock head kill mkdir mv nice readlink setsid sleep sort"
                  + " stat stty tail touch tr")
              .split(" ")) {
        Files.createSymbolicLink(few.resolve(name), Path.of("/usr/bin", name));
      }
      programs = few;
    }
    return programs;
  }

  /**
   * Begins a command that gets no variable of ours, but for what PyTorch needs on some machines.
   */
  static List<String> alone(Path home) throws Exception {
    var words = new ArrayList<>(List.of("env", "-i", "HOME=" + home, "PATH=" + fewPrograms()));
    System.getenv().entrySet().stream()
        .filter(variable -> variable.getKey().startsWith("OPENBLAS_"))
        .forEach(variable -> words.add(variable.toString()));
    return words;
  }

  /** Its output, once it has succeeded. */
  String muster(Path folder, String... words) throws Exception {
    return output(folder, Map.of(), asUser(folder, command().toString(), words));
  }

  /** A call of a program by the user who owns that folder. */
  static List<String> asUser(Path folder, String program, String... words) throws Exception {
    var command =
        new ArrayList<>(
            isRoot()
                ? List.of("setpriv", "--reuid=" + NOBODY, "--regid=" + NOBODY, "--clear-groups")
                : List.<String>of());
    command.addAll(alone(folder));
    command.add(program);
    command.addAll(List.of(words));
    return command;
  }

  Path command() {
    return home().resolve("bin/muster");
  }

  static String output(Path folder, Map<String, String> environment, List<String> command)
      throws Exception {
    var log = Files.createTempFile("muster-command-", ".log");
    try {
      var builder = new ProcessBuilder(command).directory(folder.toFile());
      builder.environment().putAll(environment);
      var process = builder.redirectErrorStream(true).redirectOutput(log.toFile()).start();
      boolean ended = process.waitFor(MINUTES_MAX, TimeUnit.MINUTES);
      process.destroy();
      var output = Files.readString(log);
      assertThat(ended).as("ended in time: %s%n%s", command, output).isTrue();
      assertThat(process.exitValue()).as("%s%n%s", command, output).isZero();
      return output;
    } finally {
      Files.delete(log);
    }
  }

  /** The output of a run that gets SIGTERM as soon as its group reports a step. */
  static String stopped(Path folder, List<String> command) throws Exception {
    var log = Files.createTempFile("muster-command-", ".log");
    var builder = new ProcessBuilder(command).directory(folder.toFile());
    var process = builder.redirectErrorStream(true).redirectOutput(log.toFile()).start();
    try {
      boolean trains =
          Await.that(STEP_OR_END, () -> !process.isAlive() || TRAINS.matcher(read(log)).find());
      process.destroy();
      boolean ended = process.waitFor(STEP_OR_END);
      assertThat(trains).as("reported a step: %s%n%s", command, read(log)).isTrue();
      assertThat(ended).as("ended after SIGTERM: %s%n%s", command, read(log)).isTrue();
      return read(log);
    } finally {
      process.descendants().forEach(ProcessHandle::destroyForcibly);
      process.destroyForcibly();
      Files.delete(log);
    }
  }

  private static String read(Path log) {
    try {
      return new String(Files.readAllBytes(log), StandardCharsets.UTF_8);
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  static void sh(String script) throws Exception {
    output(Path.of("").toAbsolutePath(), Map.of(), List.of("sh", "-c", script));
  }

  private static void delete(Path root) {
    Programs.output(List.of("sh", "-c", "chmod -R u+w \"$0\"; rm -rf \"$0\"", root.toString()));
  }

  static List<String> names(Path folder) throws IOException {
    try (Stream<Path> files = Files.list(folder)) {
      return files.map(file -> file.getFileName().toString()).sorted().toList();
    }
  }
}
