package dev.muster.trainer.gpt;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.foreign.Arena;
import java.nio.charset.StandardCharsets;
import org.bytedeco.javacpp.PointerScope;
import org.bytedeco.pytorch.global.torch.ScalarType;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("slow")
class TorchTest {
  /** In a new JVM, since another test may have used the class in this one. */
  @Test
  void givenAFirstUseInsideAScope_whenTheScopeHasClosed_thenViewsKeepTheirType() throws Exception {
    var process =
        new ProcessBuilder(
                ProcessHandle.current().info().command().orElseThrow(),
                "--enable-native-access=ALL-UNNAMED",
                "-cp",
                System.getProperty("java.class.path"),
                FirstUseInsideAScope.class.getName())
            .redirectErrorStream(true)
            .start();
    var output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    assertThat(process.waitFor()).as(output).isZero();
  }

  static final class FirstUseInsideAScope {
    private FirstUseInsideAScope() {}

    public static void main(String[] args) {
      NativeLibraries.unpack();
      var memory = Arena.global().allocate(Long.BYTES, Long.BYTES);
      try (var _ = new PointerScope()) {
        Torch.view(memory, Torch.FLOAT32, 1);
      }
      assertThat(Torch.view(memory, Torch.INT64, 1).scalar_type().intern())
          .isEqualTo(ScalarType.Long);
    }
  }
}
