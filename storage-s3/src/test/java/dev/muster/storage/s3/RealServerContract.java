package dev.muster.storage.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.Checkpoints;
import dev.muster.state.storage.StorageContract;
import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.Parameter;
import org.junit.jupiter.params.ParameterizedClass;
import org.junit.jupiter.params.provider.ValueSource;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.s3.S3Client;

/** The storage contract on a real server, with the settings for other stores and for Amazon's. */
@ParameterizedClass(name = "as for Amazon: {0}")
@ValueSource(booleans = {false, true})
abstract class RealServerContract extends StorageContract {
  @Parameter boolean asForAmazon;
  S3Place place;
  S3Client client;

  abstract RealServer server();

  S3Client amazonsClient() throws IOException {
    return Store.asForAmazon(place);
  }

  @Override
  protected CheckpointStorage open() throws IOException {
    place = server().place();
    client = asForAmazon ? amazonsClient() : S3Clients.open(place);
    return new S3Storage(place, client);
  }

  @Override
  protected int worldSizeMax() {
    return 2;
  }

  @Override
  protected void overwrite(long step, String file, byte[] bytes) {
    var key = place.key("step-" + step, file);
    client.putObject(r -> r.bucket(place.bucket()).key(key), RequestBody.fromBytes(bytes));
  }

  @Test
  void givenTwoParts_thenTheSameBytesAreRead() throws IOException {
    var bytes = new byte[S3Upload.PART_BYTES + 12_345];
    new Random(7).nextBytes(bytes);
    try (var out = storage.put(1, "shard-0.g1.safetensors")) {
      out.write(ByteBuffer.wrap(bytes));
      out.finish();
    }
    try (var file = storage.open(1, "shard-0.g1.safetensors")) {
      var read = new byte[(int) file.sizeBytes()];
      file.read(0, MemorySegment.ofArray(read));
      assertThat(Arrays.mismatch(read, bytes)).isNegative();
    }
  }

  @Test
  void givenFileThatIsReplacedWhileOpen_thenReadingFails() throws IOException {
    Checkpoints.write(storage, 1, 1, 1);
    try (var file = storage.open(1, "shard-0.g1.safetensors")) {
      overwrite(1, "shard-0.g1.safetensors", new byte[(int) file.sizeBytes()]);
      assertThatThrownBy(() -> file.read(0, MemorySegment.ofArray(new byte[8])))
          .hasMessageContaining("cannot read checkpoint file");
    }
  }
}
