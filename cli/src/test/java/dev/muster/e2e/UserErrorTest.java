package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A full disk gets one clear message, an exit code, and nothing half-written. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class UserErrorTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private static void assertRefused(MusterProcess run, int exitCode, String message) {
    assertThat(run.awaitExit()).as(run.output()).isEqualTo(exitCode);
    assertThat(run.output()).startsWith("muster: ").contains(message).doesNotContain("\tat ");
    assertThat(run.folder().root()).doesNotExist();
  }

  @Test
  void givenADiskWithoutRoom_whenRun_thenItIsSaidAndNothingIsWritten() throws Exception {
    var disk = tinyDisk("1m");
    try {
      var folder = new RunFolder(disk.resolve(ProcessTable.unique("none")));
      var run =
          muster.command(folder, "run", "--model", "mlp", "--run-dir", folder.root().toString());
      assertRefused(run, 1, "not enough space: folder=" + disk);
      assertThat(disk).isEmptyDirectory();
    } finally {
      command("umount", "--lazy", disk.toString());
    }
  }

  @Test
  void givenADiskThatFillsUp_whenTraining_thenItIsSaidAndTheRunCanGoOnOnceThereIsRoom()
      throws Exception {
    var disk = tinyDisk("68m");
    try {
      var folder = new RunFolder(disk.resolve(ProcessTable.unique("full")));
      var run = muster.command(folder, command(folder, "run"));
      run.awaitProgress("some steps", p -> p.step() >= 10);
      var ballast = fill(disk.resolve("ballast"));
      assertThat(run.awaitExit()).isEqualTo(75);
      assertThat(run.output())
          .contains("the disk is full: folder=" + folder.root(), "--resume " + folder.root());
      var full = muster.command(folder, "run", "--resume", folder.root().toString());
      assertThat(full.awaitExit()).isEqualTo(1);
      assertThat(full.output()).contains("muster: not enough space: folder=" + folder.root());
      Files.delete(ballast);
      var again = muster.command(folder, "run", "--resume", folder.root().toString());
      assertThat(again.awaitResult().exitCode()).isZero();
      assertThat(again.awaitResult().samples().exactlyOnce()).isTrue();
    } finally {
      command("umount", "--lazy", disk.toString());
    }
  }

  private static String[] command(RunFolder folder, String verb) {
    var flags = SmallModel.flags(2, 600, "--spares", "0", "--run-dir", folder.root().toString());
    var all = new String[flags.length + 1];
    all[0] = verb;
    System.arraycopy(flags, 0, all, 1, flags.length);
    return all;
  }

  private static Path fill(Path file) throws IOException {
    try (var out = Files.newOutputStream(file)) {
      var block = new byte[1 << 16];
      while (true) {
        out.write(block);
      }
    } catch (IOException full) {
      return file;
    }
  }

  /** A file system of its own; only root may mount one. */
  private Path tinyDisk(String size) throws Exception {
    var disk = Files.createDirectory(muster.directory().resolve("disk"));
    boolean mounted =
        command("mount", "-t", "tmpfs", "-o", "size=" + size, "tmpfs", disk.toString()) == 0;
    assumeTrue(mounted, "skipped: no right to mount a tmpfs, a full disk cannot be tried");
    return disk;
  }

  private static int command(String... words) throws Exception {
    return new ProcessBuilder(words)
        .redirectErrorStream(true)
        .redirectOutput(ProcessBuilder.Redirect.DISCARD)
        .start()
        .waitFor();
  }
}
