package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;

/** A library for {@code LD_PRELOAD} from the resources in {@code storage}. */
final class CompiledLibrary {
  private CompiledLibrary() {}

  /** Compiles the library into the folder, and returns its path. */
  static String of(String name, Path folder) throws Exception {
    var source = Path.of(CompiledLibrary.class.getResource("/storage/" + name + ".c").toURI());
    var library = folder.resolve(name + ".so").toString();
    var gcc =
        new ProcessBuilder("gcc", "-shared", "-fPIC", "-o", library, source.toString(), "-ldl");
    assertThat(gcc.redirectError(ProcessBuilder.Redirect.INHERIT).start().waitFor()).isZero();
    return library;
  }
}
