package dev.muster.benchmarks.released;

import java.io.IOException;
import java.lang.reflect.Executable;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.LocalDateTime;
import java.util.ArrayList;
import java.util.List;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;

/**
 * Collects the Java API of a built checkout into a jar: the public classes in the root packages of
 * worker, collectives and master, the interfaces of the beans, the classes that the examples
 * import, and every Muster type in the signatures of these.
 */
final class ApiJar {
  private static final Pattern MUSTER_TYPE = Pattern.compile("dev\\.muster\\.[\\w.$]+");
  private static final Pattern IMPORT = Pattern.compile("import (dev\\.muster\\.[a-z.]+\\w+)");

  private final SortedSet<String> names = new TreeSet<>();

  private ApiJar() {}

  static void write(Path checkout, Path jar) throws IOException, ClassNotFoundException {
    var api = new ApiJar();
    for (var name : roots(checkout)) {
      api.add(name);
    }
    try (var out = new ZipOutputStream(Files.newOutputStream(jar))) {
      for (var name : api.names) {
        var entry = new ZipEntry(name.replace('.', '/') + ".class");
        entry.setTimeLocal(LocalDateTime.of(2000, 1, 1, 0, 0)); // the same release, the same bytes
        out.putNextEntry(entry);
        try (var in = ClassLoader.getSystemResourceAsStream(entry.getName())) {
          in.transferTo(out);
        }
      }
    }
  }

  private static List<String> roots(Path checkout) throws IOException {
    var roots = new ArrayList<String>();
    for (var module : List.of("worker", "collectives", "master")) {
      roots.addAll(classes(checkout, module, "dev.muster." + module, ".java"));
    }
    roots.addAll(classes(checkout, "console", "dev.muster.master.jmx", "MXBean.java"));
    try (var files = Files.walk(checkout.resolve("examples/src/main/java"))) {
      for (var file : files.filter(Files::isRegularFile).toList()) {
        IMPORT.matcher(Files.readString(file)).results().forEach(i -> roots.add(i.group(1)));
      }
    }
    return roots;
  }

  private static List<String> classes(Path checkout, String module, String name, String suffix)
      throws IOException {
    try (var files =
        Files.list(checkout.resolve(module, "src/main/java", name.replace('.', '/')))) {
      return files
          .map(file -> file.getFileName().toString())
          .filter(file -> file.endsWith(suffix) && !file.equals("package-info.java"))
          .map(file -> name + "." + file.replace(".java", ""))
          .toList();
    }
  }

  private void add(String name) throws ClassNotFoundException {
    var type = Class.forName(name, false, ClassLoader.getSystemClassLoader());
    if (!Modifier.isPublic(type.getModifiers()) || !names.add(name)) {
      return;
    }
    var signatures = new ArrayList<Object>(List.of(type.getGenericInterfaces()));
    signatures.add(type.getGenericSuperclass());
    signatures.addAll(List.of(type.getClasses()));
    Stream.of(type.getFields()).forEach(field -> signatures.add(field.getGenericType()));
    Stream.of(type.getMethods()).forEach(method -> signatures.add(method.getGenericReturnType()));
    for (Executable[] members : List.of(type.getMethods(), type.getConstructors())) {
      for (var member : members) {
        signatures.addAll(List.of(member.getGenericParameterTypes()));
        signatures.addAll(List.of(member.getGenericExceptionTypes()));
      }
    }
    for (var found : MUSTER_TYPE.matcher(signatures.toString()).results().toList()) {
      add(found.group());
    }
  }
}
