package dev.muster.storage.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.state.storage.Checkpoints;
import dev.muster.state.storage.Storages;
import dev.muster.storage.s3.Gateway.Reply;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.AccessDeniedException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Rules of Amazon S3 and R2 that S3Proxy does not have. */
@Tag("slow")
@Tag("gate")
class VendorRulesTest {
  @RegisterExtension static final Store STORE = Store.anonymous();

  // https://github.com/aws/aws-sdk-java-v2/issues/6518, and LocalStack's recording against AWS,
  // test_complete_multipart_parts_checksum_default: a part's checksum is echoed, but completion
  // may list it only if the upload was created with an algorithm.
  @Test
  void givenAmazonsChecksums_thenCheckpointIsWrittenAndRead() throws IOException {
    var declared = new AtomicBoolean();
    var echoed = new AtomicInteger();
    Gateway.Rules amazon =
        request -> {
          if (request.is("POST", "uploads")) {
            declared.set(request.headers().containsKey("x-amz-checksum-algorithm"));
          }
          if (request.is("POST", "uploadId")
              && request.text().contains("<Checksum") != declared.get()) {
            return Reply.error(400, "InvalidPart");
          }
          var reply = request.sendTo(STORE);
          var trailer = Pattern.compile("x-amz-checksum-crc32:(\\S+)").matcher(request.text());
          if (request.is("PUT", "partNumber") && trailer.find()) {
            reply.headers().set("x-amz-checksum-crc32", trailer.group(1));
            echoed.incrementAndGet();
          }
          return reply;
        };
    try (var gateway = new Gateway(amazon)) {
      var place = S3Place.parse(URI.create(gateway.uri("s3")));
      var storage = new S3Storage(place, Store.asForAmazon(place));
      Checkpoints.write(storage, 1, 1, 1);
      Checkpoints.assertRestores(storage, 1, 1);
      assertThat(echoed).as("parts with a checksum").hasPositiveValue();
    }
  }

  // https://docs.aws.amazon.com/AmazonS3/latest/userguide/optimizing-performance-design-patterns.html:
  // S3 answers 503 until it has scaled to a new request rate.
  @Test
  void givenSlowDownBeyondTheRetriesOfTheSdk_thenCheckpointIsWritten() throws IOException {
    var parts = new AtomicInteger();
    try (var gateway =
        new Gateway(request ->
            request.is("PUT", "partNumber") && parts.incrementAndGet() <= 5
                ? Reply.error(503, "SlowDown")
                : request.sendTo(STORE))) {
      var storage = Storages.open(gateway.uri("s3"));
      Checkpoints.write(storage, 1, 1, 1);
      Checkpoints.assertRestores(storage, 1, 1);
    }
  }

  // https://developers.cloudflare.com/r2/platform/limits: one write per second and key, then 429.
  // Here a second passes for a key whenever a write to it has been refused.
  @Test
  void givenOneWritePerSecondAndKey_thenNodesShareNoKeyAndLeaveNone() throws IOException {
    var busy = ConcurrentHashMap.<String>newKeySet();
    var refused = new CopyOnWriteArrayList<String>();
    Gateway.Rules r2 =
        request -> {
          var key = request.uri().getPath();
          if (request.is("PUT", "") && !busy.add(key)) {
            busy.remove(key);
            refused.add(key);
            return Reply.error(429, "TooManyRequests");
          }
          return request.sendTo(STORE);
        };
    try (var gateway = new Gateway(r2)) {
      var uri = gateway.uri("s3");
      for (var node : List.of("a", "b")) {
        assertThat(Storages.smallFiles(uri).create("names/" + node, new byte[1])).isTrue();
      }
      assertThat(refused).doesNotHaveDuplicates();
      assertThat(keys(uri)).hasSize(2);
    }
  }

  // https://github.com/Gusto/baerly-storage/pull/52: GCS ignores If-None-Match on writes.
  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void givenNoConditionalWrites_thenOneMessageNamesWhatWorks(boolean ignored) throws IOException {
    try (var gateway =
        new Gateway(request ->
            request.headers().remove("If-None-Match") == null || ignored
                ? request.sendTo(STORE)
                : Reply.error(501, "NotImplemented"))) {
      var uri = gateway.uri("s3");
      assertThatThrownBy(() -> Storages.smallFiles(uri).create("a", new byte[1]))
          .isInstanceOf(AccessDeniedException.class)
          .hasMessageContainingAll("If-None-Match", "gs://BUCKET/PREFIX", "without --name");
      assertThat(keys(uri)).isEmpty();
    }
  }

  // The SDK resolves such a profile only with its modules sso and ssooidc.
  @Test
  void givenSsoLogin_thenItsRoleSignsTheRequests(@TempDir Path home) throws Exception {
    var cache = Files.createDirectories(home.resolve(".aws/sso/cache"));
    Files.writeString(
        home.resolve(".aws/config"),
        """
        [default]
        sso_session = work
        sso_account_id = 000000000000
        sso_role_name = trainer
        [sso-session work]
        sso_region = us-east-1
        sso_start_url = http://127.0.0.1/start
        """);
    var session =
        MessageDigest.getInstance("SHA-1").digest("work".getBytes(StandardCharsets.UTF_8));
    Files.writeString(
        cache.resolve(HexFormat.of().formatHex(session) + ".json"),
        "{\"accessToken\": \"login\", \"expiresAt\": \"2099-01-01T00:00:00Z\"}");
    Gateway.Rules amazon =
        request -> {
          if ("login".equals(request.headers().getFirst("x-amz-sso_bearer_token"))) {
            return Reply.of(
                200,
                """
                {"roleCredentials": {"accessKeyId": "role", "secretAccessKey": "s",
                  "sessionToken": "t", "expiration": 4070908800000}}
                """);
          }
          request.headers().remove("x-amz-security-token");
          return request.headers().getFirst("Authorization").contains("Credential=role/")
              ? request.sendTo(STORE)
              : Reply.error(403, "AccessDenied");
        };
    try (var gateway = new Gateway(amazon)) {
      SavingProcess.assertSaves(gateway.uri("s3"), home, Map.of("AWS_ENDPOINT_URL", gateway.url()));
    }
  }

  private static List<?> keys(String uri) throws IOException {
    var place = S3Place.parse(URI.create(uri));
    return STORE
        .client()
        .listObjectsV2(r -> r.bucket(place.bucket()).prefix(place.prefix()))
        .contents();
  }
}
