package dev.muster.cli;

import dev.muster.protocol.job.ShellLine;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import javax.lang.model.SourceVersion;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster new}. */
@Command(
    name = "new",
    description = "Create a starter Maven project with a Java trainer, a test and a README.",
    footer = {
      "",
      "The first word of the name becomes the package; the rest becomes the class name.",
      "",
      "Example:",
      "  muster new my-trainer && cd my-trainer && mvn package && muster run --class my.Trainer"
    })
final class NewCommand implements Callable<Integer> {
  /** The names of types that the generated classes use. */
  private static final Set<String> TAKEN =
      Set.of(
          "Arena",
          "Communicator",
          "DType",
          "Dataset",
          "Embedded",
          "Exception",
          "GradientBuckets",
          "List",
          "Map",
          "MemorySegment",
          "Muster",
          "NamedTensor",
          "Override",
          "Path",
          "Result",
          "RunState",
          "Step",
          "String",
          "System",
          "TempDir",
          "Test");

  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Parameters(
      paramLabel = "FOLDER",
      description = "Folder to create. Its name is the project's name.")
  private Path folder;

  @Override
  public Integer call() throws IOException {
    var name = folder.toAbsolutePath().normalize().getFileName().toString();
    var words = words(name);
    if (Files.exists(folder)) {
      throw UserError.usage("folder exists: folder=" + folder + "; choose another name");
    }
    var packageName = packageOf(words.getFirst());
    var className = classOf(words.size() == 1 ? words : words.subList(1, words.size()));
    final var values =
        Map.of(
            "@name@", name,
            "@package@", packageName,
            "@class@", className,
            "@version@", Version.text(),
            "@repository@", repository().toUri().toString().replaceAll("/$", ""));
    var path = packageName.replace('.', '/');
    var files = new LinkedHashMap<String, String>();
    files.put("pom.xml", "pom.xml");
    files.put("README.md", "README.md");
    files.put("gitignore", ".gitignore");
    files.put("logback.xml", "src/main/resources/logback.xml");
    files.put("Trainer.java.txt", "src/main/java/" + path + "/" + className + ".java");
    files.put("TrainerTest.java.txt", "src/test/java/" + path + "/" + className + "Test.java");
    for (var file : files.entrySet()) {
      write(file.getKey(), folder.resolve(file.getValue()), values);
    }
    var out = spec.commandLine().getOut();
    out.println("wrote " + folder + "; next steps:");
    out.println("  cd " + ShellLine.quoted(folder.toString()));
    out.println("  mvn package");
    out.println(
        "  muster run --class "
            + packageName
            + "."
            + className
            + " --nproc-per-node 2 --steps 200");
    return ExitCodes.SUCCESS;
  }

  private static void write(String template, Path file, Map<String, String> values)
      throws IOException {
    Files.createDirectories(file.getParent());
    try (var in = NewCommand.class.getResourceAsStream("project/" + template)) {
      var text = new String(in.readAllBytes(), StandardCharsets.UTF_8);
      for (var value : values.entrySet()) {
        text = text.replace(value.getKey(), value.getValue());
      }
      Files.writeString(file, text);
    }
  }

  /** Where Maven finds Muster's artifacts: in an installation, or in what a checkout has built. */
  private static Path repository() {
    var home = Path.of(System.getProperty("muster.home", ".")).toAbsolutePath().normalize();
    return Stream.of(home.resolve("maven"), home.resolve("cli/target/maven"))
        .filter(Files::isDirectory)
        .findFirst()
        .orElse(home.resolve("maven"));
  }

  private static List<String> words(String name) {
    var words = Stream.of(name.split("[^A-Za-z0-9]+")).filter(word -> !word.isEmpty()).toList();
    if (words.isEmpty() || !name.matches("[A-Za-z0-9][A-Za-z0-9._-]*")) {
      throw UserError.usage(
          "invalid project name: " + name + "; use letters, digits, '.', '_' and '-'");
    }
    return words;
  }

  /** A reserved word of Java, or a number, gets a leading underscore. */
  private static String packageOf(String word) {
    var lower = word.toLowerCase(Locale.ROOT);
    return SourceVersion.isName(lower) && !lower.equals("java") ? lower : "_" + lower;
  }

  private static String classOf(List<String> words) {
    var name = new StringBuilder();
    for (var word : words) {
      name.append(word.substring(0, 1).toUpperCase(Locale.ROOT)).append(word.substring(1));
    }
    if (TAKEN.contains(name.toString())) {
      name.append("Trainer");
    }
    return Character.isDigit(name.charAt(0)) ? "_" + name : name.toString();
  }
}
