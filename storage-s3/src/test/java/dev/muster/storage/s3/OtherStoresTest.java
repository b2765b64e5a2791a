package dev.muster.storage.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.state.storage.Checkpoints;
import java.io.IOException;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import software.amazon.awssdk.core.interceptor.Context;
import software.amazon.awssdk.core.interceptor.ExecutionAttributes;
import software.amazon.awssdk.core.interceptor.ExecutionInterceptor;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.http.SdkHttpRequest;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.CompleteMultipartUploadRequest;
import software.amazon.awssdk.services.s3.model.ListMultipartUploadsRequest;
import software.amazon.awssdk.services.s3.model.ListMultipartUploadsResponse;
import software.amazon.awssdk.services.s3.model.UploadPartRequest;
import software.amazon.awssdk.services.s3.model.UploadPartResponse;

/**
 * The quirks of other vendors' stores, simulated in front of a store that behaves like Amazon's.
 */
@Tag("slow")
class OtherStoresTest {
  private static final String SHARD = "shard-0.g1.safetensors";
  @RegisterExtension static final Store STORE = new Store();

  private final S3Place place = place();

  private static S3Place place() {
    try {
      return S3Place.parse(URI.create(STORE.uri()));
    } catch (IOException e) {
      throw new AssertionError(e);
    }
  }

  /** A store with a quirk. */
  private S3Storage storage(InvocationHandler quirk) {
    var types = new Class<?>[] {S3Client.class};
    var client = (S3Client) Proxy.newProxyInstance(getClass().getClassLoader(), types, quirk);
    return new S3Storage(place, client);
  }

  /**
   * Returns the call's request of this type, or null. The SDK's other overloads end in such a call.
   */
  private static <T> T asked(Class<T> type, Object[] arguments) {
    boolean is = arguments != null && type.isInstance(arguments[0]);
    return is ? type.cast(arguments[0]) : null;
  }

  /** As MinIO does. */
  private static Object listsWholeKeys(Object proxy, Method method, Object[] arguments)
      throws Throwable {
    var request = asked(ListMultipartUploadsRequest.class, arguments);
    if (request == null || !method.getName().equals("listMultipartUploads")) {
      return real(proxy, method, arguments);
    }
    var all = STORE.client().listMultipartUploads(request);
    var prefix = request.prefix() == null ? "" : request.prefix();
    return ListMultipartUploadsResponse.builder()
        .isTruncated(false)
        .uploads(
            all.uploads().stream().filter(u -> prefix.isEmpty() || u.key().equals(prefix)).toList())
        .build();
  }

  /** Calls with a request object go to the store, and all other calls to the proxy again. */
  private static Object real(Object proxy, Method method, Object[] arguments) throws Throwable {
    boolean paginates = method.getName().endsWith("Paginator");
    boolean built = arguments != null && arguments[0] instanceof Consumer;
    if (paginates || built) {
      return InvocationHandler.invokeDefault(proxy, method, arguments);
    }
    try {
      return method.invoke(STORE.client(), arguments);
    } catch (InvocationTargetException e) {
      throw e.getCause();
    }
  }

  @Test
  void givenAStoreThatListsWholeKeys_whenAFileIsTaken_thenTheOlderAttemptCannotFinish()
      throws IOException {
    var storage = storage(OtherStoresTest::listsWholeKeys);
    try (var older = storage.put(100, SHARD)) {
      older.write(ByteBuffer.wrap(new byte[5]));
      try (var newer = storage.put(100, SHARD)) {
        newer.write(ByteBuffer.wrap(new byte[7]));
        newer.finish();
      }
      storage.commit(100, Set.of(SHARD), new byte[2]);
      assertThatThrownBy(older::finish).hasMessageContaining("a later attempt took the file");
    }
    storage.put(101, SHARD); // whose writer is killed
    storage.removeUncommitted(200);
    assertThat(STORE.uploads(place)).isEmpty();
  }

  @Test
  void givenTheAnswerToTheLastRequestIsLost_whenAskedAgain_thenTheFileIsThere() throws IOException {
    var storage =
        storage((proxy, method, arguments) -> {
          if (asked(CompleteMultipartUploadRequest.class, arguments) != null) {
            real(proxy, method, arguments); // the SDK tries again by itself
          }
          return real(proxy, method, arguments);
        });
    Checkpoints.write(storage, 100, 1, 1);
    assertThat(storage.files(100)).as("a shard and the manifest").hasSize(2);
  }

  @Test
  void givenAStoreThatWantsEqualParts_whenAFileIsLarge_thenAllButTheLastAreEqual()
      throws IOException {
    var sizes = new ArrayList<Long>();
    var storage =
        storage((proxy, method, arguments) -> {
          if (asked(UploadPartRequest.class, arguments) != null) {
            sizes.add(((RequestBody) arguments[1]).optionalContentLength().orElseThrow());
            return UploadPartResponse.builder().eTag("x").build();
          }
          return real(proxy, method, arguments);
        });
    var block = ByteBuffer.allocateDirect(64 << 20);
    try (var out = storage.put(100, SHARD)) {
      for (long left = 9L << 30; left > 0; left -= block.capacity()) {
        out.write(block.clear());
      }
    }
    assertThat(Set.copyOf(sizes)).hasSize(1);
  }

  /** Headers and paths that only Amazon's store takes. */
  @Test
  void givenAnEndpointInTheEnvironment_whenWritten_thenTheProtocolIsTheOneThatAllKnow()
      throws IOException {
    var sent = new ArrayList<SdkHttpRequest>();
    var notes =
        new ExecutionInterceptor() {
          @Override
          public void beforeTransmission(
              Context.BeforeTransmission context, ExecutionAttributes attributes) {
            sent.add(context.httpRequest());
          }
        };
    var endpoint = place.endpoint().orElseThrow();
    System.setProperty("aws.endpointUrlS3", endpoint.toString());
    System.setProperty("aws.region", "us-east-1");
    try {
      var bare = S3Place.parse(URI.create("s3://" + place.bucket() + "/" + place.prefix()));
      Checkpoints.write(new S3Storage(bare, STORE.client(bare, notes)), 100, 1, 1);
    } finally {
      System.clearProperty("aws.endpointUrlS3");
      System.clearProperty("aws.region");
    }
    assertThat(sent)
        .isNotEmpty()
        .allSatisfy(request -> {
          assertThat(request.encodedPath()).startsWith("/" + place.bucket());
          assertThat(request.headers()).doesNotContainKeys("x-amz-trailer", "Content-Encoding");
          assertThat(request.headers().getOrDefault("x-amz-content-sha256", List.of()))
              .noneMatch(hash -> hash.startsWith("STREAMING"));
        });
  }
}
