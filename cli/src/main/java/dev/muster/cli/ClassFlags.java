package dev.muster.cli;

import dev.muster.protocol.job.JavaClass;
import java.io.File;
import java.io.IOException;
import java.net.MalformedURLException;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Option;

/** The flags of {@code muster run} for a trainer in Java, and where its classes are. */
final class ClassFlags {
  /** Where builds put classes, and the libraries that Maven is asked to copy. */
  private static final List<String> USUAL =
      List.of("target/classes", "target/dependency/*", "build/classes/java/main", "build/libs/*");

  @Option(
      names = "--class",
      paramLabel = "NAME",
      description =
          "Main class of a Java trainer, run on Muster's own JVM. COMMAND is passed as"
              + " its arguments.")
  private String name;

  @Option(
      names = "--class-path",
      paramLabel = "PATH",
      description =
          "Class path for --class, in java's syntax. Default: the Maven or Gradle"
              + " build output in this folder, or else the folder itself.")
  private String classPath;

  boolean given() {
    if (name == null && classPath != null) {
      throw UserError.usage("--class-path requires a main class: add --class NAME");
    }
    return name != null;
  }

  /**
   * The job's command.
   *
   * @throws UserError of usage: no such class
   */
  List<String> command(List<String> arguments) {
    var places = classPath == null ? usual() : places(classPath);
    try (var loader = new URLClassLoader(urls(places), null)) {
      if (loader.findResource(name.replace('.', '/') + ".class") == null) {
        throw UserError.usage(
            "no such class: --class "
                + name
                + "; looked in "
                + String.join(", ", places)
                + "; build it first, or set --class-path");
      }
    } catch (IOException e) {
      throw UserError.usage("cannot read the class path: " + e.getMessage());
    }
    var call = new ArrayList<>(List.of(name));
    call.addAll(arguments);
    return new JavaClass(String.join(File.pathSeparator, places), call).command();
  }

  private static List<String> usual() {
    var there = USUAL.stream().filter(ClassFlags::exists).toList();
    return places(there.isEmpty() ? "." : String.join(File.pathSeparator, there));
  }

  private static boolean exists(String place) {
    return Files.isDirectory(Path.of(place.replace("/*", "")));
  }

  /** Absolute, since workers have folders of their own; a star means all jars, as for java. */
  private static List<String> places(String classPath) {
    return Stream.of(classPath.split(File.pathSeparator))
        .flatMap(place ->
            place.endsWith("*")
                ? jars(Path.of(place.substring(0, place.length() - 1)))
                : Stream.of(Path.of(place)))
        .map(place -> place.toAbsolutePath().normalize().toString())
        .collect(Collectors.toList());
  }

  private static Stream<Path> jars(Path folder) {
    try (var files = Files.list(folder)) {
      return files.filter(file -> file.toString().endsWith(".jar")).sorted().toList().stream();
    } catch (IOException e) {
      throw UserError.usage("cannot read a folder of the class path: " + e.getMessage());
    }
  }

  private static URL[] urls(List<String> places) throws MalformedURLException {
    var urls = new URL[places.size()];
    for (int i = 0; i < urls.length; i++) {
      urls[i] = Path.of(places.get(i)).toUri().toURL();
    }
    return urls;
  }
}
