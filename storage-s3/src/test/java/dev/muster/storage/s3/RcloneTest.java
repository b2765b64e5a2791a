package dev.muster.storage.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.state.storage.Checkpoints;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import software.amazon.awssdk.services.s3.S3Client;

@Tag("slow")
class RcloneTest extends RealServerContract {
  private static RealServer server;

  @BeforeAll
  @Timeout(120)
  static void start(@TempDir Path folder) throws Exception {
    server = RealServer.rclone(folder);
  }

  @AfterAll
  static void stop() throws IOException {
    if (server != null) {
      server.close();
    }
  }

  @Override
  RealServer server() {
    return server;
  }

  /**
   * Sends the checksums in headers, because rclone stores the framing of a chunked part as data.
   */
  @Override
  S3Client amazonsClient() throws IOException {
    return Store.asForAmazon(
        place, builder -> builder.serviceConfiguration(c -> c.chunkedEncodingEnabled(false)));
  }

  @Test
  void givenChunksThatItGarbles_thenNothingIsCommitted() throws IOException {
    var chunking = new S3Storage(place, Store.asForAmazon(place));
    assertThatThrownBy(() -> Checkpoints.write(chunking, 1, 1, 1))
        .hasMessageContaining("not a part");
    assertThat(storage.files(1)).noneMatch(stored -> stored.file().equals("manifest.json"));
  }

  @Test
  void givenThatItIgnoresConditions_thenNamedRunsAreRefused() {
    assertThatThrownBy(() -> new S3SmallFiles(place, client).create("a", new byte[1]))
        .hasMessageContaining("ignores If-None-Match");
  }
}
