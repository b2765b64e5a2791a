package dev.muster.benchmarks.overhead;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class FailedJobTest {
  @Test
  void jobThatDiesIsReportedWithItsFirstErrorAndItsLog(@TempDir Path folder) throws IOException {
    var script = "echo Traceback; echo 'ImportError: no grpc'; echo 'ChildFailedError: x'; exit 3";
    try (var job =
        new Job(
            new ProcessBuilder("sh", "-c", script).directory(folder.toFile()), _ -> Memory.of(0))) {
      assertThatThrownBy(job::firstStep)
          .hasMessage(
              "it exited with code 3 before step 1 (ImportError: no grpc); see "
                  + folder.resolve("output.log"));
    }
  }
}
