package dev.muster.state.storage;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.os.Posix;
import dev.muster.state.storage.Mount.Kind;
import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Small files and checkpoints on mounts that cache names or have no hard links. */
class NetworkFoldersTest {
  // https://learn.microsoft.com/rest/api/storageservices/create-hard-link: not over SMB.
  // gcsfuse does not implement CreateLink (internal/fs/fs.go).
  private static final ExclusiveName NO_LINKS =
      (_, name) -> {
        throw new FileSystemException(name.toString(), null, "Operation not supported");
      };

  @TempDir Path server;
  @TempDir Path client;

  private SmallFiles withoutLinks(Kind kind) {
    return new PosixSmallFiles(server.resolve("run"), new Mount(kind, Mount::revalidate), NO_LINKS);
  }

  @ParameterizedTest
  @EnumSource(names = {"SMB", "GCSFUSE"})
  void givenNoHardLinks_thenOneOfManyWritersCreatesTheFile(Kind kind) throws Exception {
    var reader = Storages.smallFiles(server.resolve("run").toString());
    var writers =
        IntStream.range(0, 6)
            .<Callable<Integer>>mapToObj(
                i -> () -> withoutLinks(kind).create("a/1", new byte[] {(byte) i}) ? i : -1)
            .toList();
    try (var threads = Executors.newFixedThreadPool(writers.size())) {
      var winners = threads.invokeAll(writers).stream().map(Future::resultNow).filter(i -> i >= 0);
      assertThat(winners).containsExactly((int) reader.read("a/1").orElseThrow()[0]);
    }
    assertThat(reader.list("a")).containsExactly("1");
    assertThat(Files.isSymbolicLink(server.resolve("run/.muster/a/1")))
        .as("gcsfuse cannot rename a folder atomically, and SMB has no links")
        .isEqualTo(kind == Kind.GCSFUSE);
    reader.delete("a/1");
    assertThat(server.resolve("run/.muster/a")).isEmptyDirectory();
  }

  @Test
  void givenLinkRequestThatWasRepeated_thenItsTargetStays() throws IOException {
    var temporary = Files.writeString(server.resolve(".1.tmp"), "record");
    var name = Files.createSymbolicLink(server.resolve("1"), temporary.getFileName());
    assertThat(ExclusiveName.symbolicLink(temporary, name)).isTrue();
    assertThat(name).hasContent("record");
  }

  @Test
  void givenAnyMount_whenFencingIsChecked_thenNothingStays() throws IOException {
    Storages.smallFiles(server.resolve("run").toString()).requireFencing();
    withoutLinks(Kind.SMB).requireFencing();
    withoutLinks(Kind.GCSFUSE).requireFencing();
    assertThatThrownBy(withoutLinks(Kind.OTHER_FUSE)::requireFencing)
        .hasMessageContainingAll("without hard links", "s3://BUCKET/PREFIX", "without --name");
    assertThat(server).isEmptyDirectory();
  }

  // StatFS in gcsfuse's internal/fs/fs.go, and FuseMountType in gcs-fuse-csi-driver.
  @Test
  void givenBareFuseType_thenOnlyTheSizeOfGcsfuseIsTrusted() {
    assertThat(Kind.of("fuse", 131_072, 131_072L << 33)).isEqualTo(Kind.GCSFUSE);
    assertThat(Kind.of("fuse", 4096, 131_072L << 33)).isEqualTo(Kind.OTHER_FUSE);
    assertThat(Kind.of("fuse.s3fs", 131_072, 131_072L << 33)).isEqualTo(Kind.OTHER_FUSE);
  }

  @Test
  void givenAutomount_thenTheFileSystemOnTopCounts() {
    var mounts =
        """
        /dev/sdb /mnt ext4 rw 0 0
        systemd-1 /mnt/our_runs autofs rw,direct 0 0
        server:/runs /mnt/our_runs nfs4 rw,vers=4.1 0 0
        """
            .replace("_", "\\%03o".formatted((int) ' '));
    assertThat(Mount.topmostType(mounts, "/mnt/our runs/llama")).contains("nfs4");
    assertThat(Mount.topmostType(mounts, "/mnt/our runs")).contains("nfs4");
    assertThat(Mount.topmostType(mounts, "/mnt/our runs2")).contains("ext4");
  }

  // nfs_check_verifier and nfs_lookup_verify_inode in Linux's fs/nfs/dir.c: names, absent ones too,
  // hold until their folder is revalidated, which with nocto not even an open does.
  private void revalidate(Path folder) throws IOException {
    if (!Files.exists(folder)) {
      throw new NoSuchFileException(folder.toString());
    }
    try (var entries = Files.newDirectoryStream(server.resolve(client.relativize(folder)))) {
      for (var entry : entries) {
        var cached = folder.resolve(entry.getFileName());
        if (!Files.isDirectory(cached)) {
          Files.copy(entry, cached, StandardCopyOption.REPLACE_EXISTING);
        }
      }
    }
  }

  @Test
  void givenCachedNames_thenSmallFilesOfOtherHostsAreSeenAtOnce() throws IOException {
    var here = new PosixSmallFiles(client, new Mount(Kind.NFS, this::revalidate), NO_LINKS);
    var there = new PosixSmallFiles(server);
    assertThat(here.read("nodes/1/a")).isEmpty();
    for (byte version = 1; version <= 2; version++) {
      there.write("nodes/1/a", new byte[] {version});
      there.create("record/" + version, new byte[1]);
      assertThat(here.read("nodes/1/a").orElseThrow()).containsExactly(version);
      assertThat(here.list("record")).hasSize(version);
    }
  }

  @Test
  void givenCachedNames_thenCheckpointsOfOtherHostsAreSeenAtOnce() throws IOException {
    var here = new PosixStorage(client, new PosixDisk(new Mount(Kind.NFS, this::revalidate)));
    for (int generation = 1; generation <= 2; generation++) {
      Checkpoints.write(new PosixStorage(server), 100, generation, 2);
      assertThat(CheckpointReader.manifest(here, 100).generation()).isEqualTo(generation);
      Checkpoints.assertRestores(here, 100, 1);
    }
    Checkpoints.write(new PosixStorage(server), 200, 2, 1);
    assertThat(here.steps()).containsExactly(100L, 200L);
  }

  @Test
  void givenStaleHandle_thenTheFileIsReadAgain() throws IOException {
    var refreshed = new AtomicInteger();
    Mount.Read<String> read =
        () -> {
          if (refreshed.get() < 2) {
            throw new IOException("Stale file handle");
          }
          return "new";
        };
    assertThat(new Mount(Kind.NFS, _ -> refreshed.incrementAndGet()).current(client, read))
        .isEqualTo("new");
  }

  @Test
  void givenThisKernel_thenItTakesTheCallThatRevalidates() {
    assertThat(Posix.revalidate(server)).isTrue();
    assertThatThrownBy(() -> Mount.revalidate(server.resolve("absent")))
        .isInstanceOf(NoSuchFileException.class);
  }
}
