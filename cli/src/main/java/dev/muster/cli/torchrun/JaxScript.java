package dev.muster.cli.torchrun;

import dev.muster.protocol.job.ScriptStart;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Recognizes a script that trains with JAX, from its source and that of its own modules. Its rank 0
 * runs JAX's coordinator on MASTER_PORT, so the agent must not serve PyTorch's store there.
 */
public final class JaxScript {
  private static final int MOST_FILES = 200;

  private static final Pattern IMPORT =
      Pattern.compile("(?m)^[ \\t]*(?:from +([\\w.]+) +)?import +(\\([^)]*|[\\w., ]+)");
  private static final Pattern COORDINATOR =
      Pattern.compile("(?m)^[^#\\n]*\\bjax\\.distributed\\b");

  private JaxScript() {}

  /** Returns the defaults for a command, which are none unless it runs such a script or module. */
  public static Map<String, String> defaults(List<String> command) {
    try {
      return usesJax(command)
          ? Map.of(
              "muster.job.store",
              "trainer",
              "muster.worker.settings." + ScriptStart.IGNORES_SIGTERM,
              "true")
          : Map.of();
    } catch (InvalidPathException unknown) {
      return Map.of();
    }
  }

  private static boolean usesJax(List<String> command) {
    var script = command.stream().filter(word -> word.endsWith(".py")).findFirst().map(Path::of);
    var root = script.map(file -> file.toAbsolutePath().getParent()).orElse(Path.of(""));
    var waiting = new ArrayDeque<Path>();
    script.ifPresent(waiting::add);
    if (script.isEmpty()) {
      var module = command.get(Math.min(command.indexOf("-m") + 1, command.size() - 1));
      waiting.addAll(files(root, module + ".__main__"));
    }
    var seen = new HashSet<Path>();
    var libraries = new HashSet<String>();
    while (!waiting.isEmpty() && seen.size() < MOST_FILES) {
      var file = waiting.remove().toAbsolutePath().normalize();
      var source = seen.add(file) ? read(file) : "";
      var imported = imports(source);
      if (imported.contains("jax.distributed")
          || source.contains("jax.") && COORDINATOR.matcher(source).find()) {
        return true;
      }
      for (var module : imported) {
        libraries.add(module.split("\\.", -1)[0]);
        var name = module.replaceFirst("^\\.+", "");
        int dots = module.length() - name.length();
        var from = dots == 0 ? root : file.getParent().resolve("../".repeat(dots - 1));
        waiting.addAll(files(from, name));
      }
    }
    return libraries.contains("jax") && !libraries.contains("torch");
  }

  /** Returns the dotted names that a source imports. Those of relative imports begin with dots. */
  private static List<String> imports(String source) {
    var modules = new ArrayList<String>();
    for (var match = IMPORT.matcher(source); match.find(); ) {
      var from = match.group(1) == null ? "" : match.group(1).replaceFirst("(?<=\\w)$", ".");
      for (var name : match.group(2).replace("(", "").split(",")) {
        modules.add(from + name.strip().split("\\s")[0]);
      }
    }
    return modules;
  }

  /** Returns the files below a folder that Python runs to import a dotted name. */
  private static List<Path> files(Path folder, String module) {
    var found = new ArrayList<Path>();
    for (var part : module.split("\\.")) {
      if (!part.matches("\\w+")) {
        break;
      }
      Stream.of(folder.resolve(part + ".py"), folder.resolve(part).resolve("__init__.py"))
          .filter(Files::isRegularFile)
          .forEach(found::add);
      folder = folder.resolve(part);
    }
    return found;
  }

  private static String read(Path file) {
    try {
      return Files.isRegularFile(file)
          ? new String(Files.readAllBytes(file), StandardCharsets.UTF_8)
              .replace("\uFEFF", "") // byte order mark
          : "";
    } catch (IOException unreadable) {
      return "";
    }
  }
}
