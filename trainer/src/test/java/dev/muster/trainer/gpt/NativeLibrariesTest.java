package dev.muster.trainer.gpt;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.bytedeco.pytorch.global.torch;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

@Tag("slow")
class NativeLibrariesTest {
  private static final int PROCESSES = 4;

  @TempDir Path folder;

  /** What the workers of the first job on a machine do. */
  @Test
  void processesThatStartTogetherWithNothingUnpackedAllLoad() throws Exception {
    var processes = new ArrayList<Process>();
    for (int i = 0; i < PROCESSES; i++) {
      processes.add(start(i));
    }
    for (int i = 0; i < PROCESSES; i++) {
      assertEquals(0, processes.get(i).waitFor(), Files.readString(log(i)));
    }
  }

  private Process start(int number) throws IOException {
    var command =
        List.of(
            ProcessHandle.current().info().command().orElseThrow(),
            "--enable-native-access=ALL-UNNAMED",
            "-XX:ErrorFile=" + folder.resolve("crash-%p.log"),
            "-Dorg.bytedeco.javacpp.cachedir=" + folder.resolve("cache"),
            "-cp",
            System.getProperty("java.class.path"),
            LoadsPyTorch.class.getName());
    return new ProcessBuilder(command)
        .redirectErrorStream(true)
        .redirectOutput(log(number).toFile())
        .start();
  }

  private Path log(int number) {
    return folder.resolve(number + ".log");
  }

  static final class LoadsPyTorch {
    private LoadsPyTorch() {}

    public static void main(String[] args) {
      NativeLibraries.unpack();
      torch.set_num_threads(1);
    }
  }
}
