package dev.muster.os;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.math.BigInteger;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class NearDeviceTest {
  private static final String GPU = "0000:3b:00.0";

  @TempDir private Path devices;

  private static BigInteger allowed() throws IOException {
    var line =
        Files.readAllLines(Path.of("/proc/thread-self/status")).stream()
            .filter(each -> each.startsWith("Cpus_allowed:"))
            .findFirst()
            .orElseThrow();
    return new BigInteger(line.replaceAll(".*\\s|,", ""), 16);
  }

  private BigInteger allowedNear(BigInteger cpus) throws IOException {
    var folder = Files.createDirectories(devices.resolve(GPU));
    Files.writeString(folder.resolve("local_cpus"), "00000000," + cpus.toString(16) + "\n");
    try (var _ = NearDevice.of(devices, GPU)) {
      return allowed();
    }
  }

  @Test
  void givenDeviceBesideOneCpu_thenTheThreadRunsThereUntilItIsClosed() throws IOException {
    var all = allowed();
    var last = BigInteger.ONE.shiftLeft(all.bitLength() - 1);
    assertThat(allowedNear(last)).isEqualTo(last);
    assertThat(allowed()).isEqualTo(all);
  }

  @Test
  void givenDeviceBesideCpusOfAnotherJob_thenTheThreadStays() throws IOException {
    var all = allowed();
    assertThat(allowedNear(BigInteger.ONE.shiftLeft(all.bitLength()))).isEqualTo(all);
  }
}
