package dev.muster.worker.preload;

import dev.muster.protocol.run.RunFiles;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Where {@link ImportProfile} outlives a run: a folder of small files, one per command. A file that
 * is damaged, owned by another user or of another format is ignored, and a folder that cannot be
 * written only means that the next run learns anew.
 */
final class ImportProfileCache {
  private static final Logger LOG = LoggerFactory.getLogger(ImportProfileCache.class);
  private static final int FILES_MAX = 200;
  private static final int KEY_CHARACTERS = 32;
  private static final long BYTES_MAX = 4 << 20;

  /** Stands in for a missing profile. Tests write it, so that a first start is forked too. */
  private static final String SEED = "seed.json";

  private final Path folder; // null: nowhere

  ImportProfileCache(Path folder) {
    this.folder = folder;
  }

  /** In the cache of the user whose environment this is. */
  static ImportProfileCache ofUser(Map<String, String> environment) {
    var cache = environment.getOrDefault("XDG_CACHE_HOME", "");
    var home = environment.getOrDefault("HOME", "");
    if (!cache.startsWith("/") && !home.startsWith("/")) {
      return new ImportProfileCache(null);
    }
    var root = cache.startsWith("/") ? Path.of(cache) : Path.of(home, ".cache");
    return new ImportProfileCache(root.resolve("muster").resolve("preload"));
  }

  ImportProfile read(String key) {
    if (folder == null) {
      return ImportProfile.NOTHING;
    }
    var file = Files.exists(file(key)) ? file(key) : folder.resolve(SEED);
    try {
      if (Files.exists(file) && Files.size(file) > BYTES_MAX) {
        return ImportProfile.NOTHING;
      }
      return RunFiles.read(file, ImportProfile.class)
          .filter(learnt -> learnt.format() == ImportProfile.FORMAT)
          .orElse(ImportProfile.NOTHING);
    } catch (IOException | RuntimeException damaged) {
      LOG.info("cannot read the cached import profile: file={} cause={}", file, "" + damaged);
      return ImportProfile.NOTHING;
    }
  }

  void write(String key, ImportProfile learnt) {
    if (folder == null) {
      return;
    }
    try {
      Files.createDirectories(
          folder,
          PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rwx------")));
      RunFiles.write(file(key), learnt);
      sweep();
    } catch (IOException | RuntimeException e) {
      LOG.info("cannot save the import profile: folder={} cause={}", folder, "" + e);
    }
  }

  private void sweep() throws IOException {
    try (var files = Files.list(folder)) {
      var oldestLast =
          files
              .filter(file -> file.getFileName().toString().endsWith(".json"))
              .sorted(Comparator.comparing((Path file) -> file.toFile().lastModified()).reversed())
              .toList();
      for (int i = FILES_MAX; i < oldestLast.size(); i++) {
        Files.deleteIfExists(oldestLast.get(i));
      }
    }
  }

  private Path file(String key) {
    try {
      var digest =
          MessageDigest.getInstance("SHA-256").digest(key.getBytes(StandardCharsets.UTF_8));
      return folder.resolve(
          HexFormat.of().formatHex(digest).substring(0, KEY_CHARACTERS) + ".json");
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException(e);
    }
  }
}
