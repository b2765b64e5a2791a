package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.PrintWriter;
import java.io.StringWriter;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@Tag("slow")
class NewCommandTest {
  @TempDir Path folder;

  private int muster(StringWriter said, String... words) {
    var line = MusterCommand.commandLine(words);
    line.setOut(new PrintWriter(said, true));
    line.setErr(new PrintWriter(said, true));
    return line.execute(words);
  }

  private void compile(Path project) throws Exception {
    List<String> files;
    try (var all = Files.walk(project)) {
      files = all.map(Path::toString).filter(name -> name.endsWith(".java")).toList();
    }
    var words =
        new java.util.ArrayList<>(
            List.of("-d", "" + folder, "-cp", System.getProperty("java.class.path")));
    words.addAll(files);
    assertThat(files).hasSize(2);
    var javac = ToolProvider.getSystemJavaCompiler();
    assertThat(javac.run(null, null, null, words.toArray(String[]::new))).isZero();
  }

  @ParameterizedTest
  @CsvSource({
    "my-trainer, my.Trainer",
    "spam, spam.Spam",
    "new-list, _new.ListTrainer",
    "java-2-steps.v1, _java._2StepsV1"
  })
  void givenANameOfAnyKind_whenWritten_thenItsClassesCompile(String name, String expected)
      throws Exception {
    var said = new StringWriter();
    assertThat(muster(said, "new", folder.resolve(name).toString())).as("%s", said).isZero();
    assertThat(said.toString()).contains("muster run --class " + expected + " ");
    compile(folder.resolve(name));
    assertThat(folder.resolve(expected.replace('.', '/') + ".class")).exists();
    assertThat(muster(said, "new", folder.resolve(name).toString())).isEqualTo(ExitCodes.USAGE);
    assertThat(said.toString()).contains("folder exists");
  }

  /** As its own test does. */
  @Test
  void givenItsTrainer_whenRunInThisJvm_thenItLearns() throws Exception {
    muster(new StringWriter(), "new", folder.resolve("my-trainer").toString());
    compile(folder.resolve("my-trainer"));
    try (var loader = new URLClassLoader(new URL[] {folder.toUri().toURL()})) {
      var train =
          loader
              .loadClass("my.Trainer")
              .getDeclaredMethod("train", Path.class, int.class, int.class);
      train.setAccessible(true);
      var result = (dev.muster.protocol.run.Result) train.invoke(null, folder.resolve("r"), 2, 100);
      assertThat(result.finalLoss()).as("%s", result).isLessThan(0.01);
    }
  }

  @Test
  void givenNoName_whenWritten_thenItSaysWhichOnesThereAre() {
    var said = new StringWriter();
    assertThat(muster(said, "new", folder.resolve("my trainer").toString()))
        .isEqualTo(ExitCodes.USAGE);
    assertThat(said.toString()).contains("invalid project name: my trainer");
  }
}
