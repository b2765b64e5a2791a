package dev.muster.cli.torchrun;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class JaxScriptTest {
  @TempDir Path temp;

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      value = {
        "import os, jax.numpy as jnp         | ''                                     | trainer",
        "import torch;from lib import setup  | from . import mesh                     | trainer",
        "import torch;import lib.setup       | from jax import (;  distributed,;)     | trainer",
        "from lib.setup import a             | from lib.setup import a                |",
        "import torch;import lib.setup       | try:;  import jax                      |",
        "import jaxtyping;# jax.distributed  | import jax                             |",
      })
  void givenScriptsWithTheirModules_whenRead_thenOnlyRankZeroOfJaxServesThePort(
      String script, String setup, String store) throws IOException {
    var lib = Files.createDirectory(temp.resolve("lib"));
    Files.writeString(lib.resolve("setup.py"), setup.replace(';', '\n'));
    Files.writeString(lib.resolve("mesh.py"), "import jax\njax.distributed.initialize()\n");
    var file = Files.writeString(temp.resolve("train.py"), script.replace(';', '\n'));
    assertThat(JaxScript.defaults(List.of("python3", file.toString())).get("muster.job.store"))
        .isEqualTo(store);
  }
}
