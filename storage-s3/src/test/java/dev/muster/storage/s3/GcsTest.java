package dev.muster.storage.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.auth.oauth2.GoogleCredentials;
import com.sun.net.httpserver.Headers;
import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.StorageContract;
import dev.muster.storage.s3.Gateway.Reply;
import dev.muster.storage.s3.Gateway.Request;
import java.io.IOException;
import java.net.URI;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyPairGenerator;
import java.security.Signature;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.s3.S3Client;

/** Google Cloud Storage, as its rules in front of S3Proxy. Every token server is a mock too. */
@Tag("slow")
class GcsTest extends StorageContract {
  @RegisterExtension static final Store STORE = Store.anonymous();

  @TempDir Path home;
  private volatile int lifeSeconds = 3600;
  private final Set<String> granted = ConcurrentHashMap.newKeySet();
  private Gateway google;
  private S3Place place;
  private S3Client client;

  private Reply grant() {
    var token = "token" + granted.size();
    granted.add("Bearer " + token);
    return Reply.of(
        200, "{\"access_token\": \"%s\", \"expires_in\": %d}".formatted(token, lifeSeconds));
  }

  private Reply answer(Request request) throws Exception {
    var headers = request.headers();
    if ("Google".equals(headers.getFirst("Metadata-Flavor"))) {
      var reply = request.uri().getPath().endsWith("/token") ? grant() : Reply.of(200, "");
      reply.headers().set("Metadata-Flavor", "Google");
      return reply;
    }
    if (request.uri().getPath().equals("/token")) {
      return grant();
    }
    if (!granted.contains("" + headers.getFirst("Authorization"))) {
      return Reply.error(401, "AuthenticationRequired");
    }
    // Refused beside x-goog headers, https://github.com/carrierwaveuploader/carrierwave/pull/2356,
    // and not honoured with OAuth, https://github.com/milvus-io/milvus/pull/52748.
    if (headers.keySet().stream().anyMatch(name -> name.startsWith("X-amz-"))) {
      return Reply.error(400, "ExcessHeaderValues");
    }
    if (request.is("POST", "delete")) {
      return Reply.error(400, "NotImplemented");
    }
    if (request.method().matches("PUT|POST") && !headers.containsKey("Content-Length")) {
      return Reply.error(411, "MissingContentLength");
    }
    if (request.is("DELETE", "")
        && request.uri().getQuery() == null
        && new Request("HEAD", request.uri(), headers, new byte[0]).sendTo(STORE).status() == 404) {
      return Reply.error(404, "NoSuchKey");
    }
    // https://github.com/Gusto/baerly-storage/pull/59: only a generation makes a write conditional.
    headers.remove("If-None-Match");
    if ("0".equals(headers.getFirst("x-goog-if-generation-match"))) {
      headers.set("If-None-Match", "*");
    }
    rename(headers, "X-goog-meta-", "X-amz-meta-");
    var reply = request.sendTo(STORE);
    rename(reply.headers(), "X-amz-", "X-goog-");
    return reply;
  }

  private static void rename(Headers headers, String from, String to) {
    for (var name : List.copyOf(headers.keySet())) {
      headers.put(name.replace(from, to), headers.remove(name));
    }
  }

  private static GoogleAccess credentials(Path file) {
    return new GoogleAccess(
        transport -> GoogleCredentials.fromStream(Files.newInputStream(file), transport));
  }

  /** Returns the file of a login with gcloud. */
  private Path login() throws IOException {
    return Files.writeString(
        home.resolve("login.json"),
        """
        {"type": "authorized_user", "client_id": "i", "client_secret": "s", "refresh_token": "r",
         "token_uri": "%s/token"}
        """
            .formatted(google.url()));
  }

  @Override
  protected CheckpointStorage open() throws IOException {
    google = new Gateway(this::answer);
    place = S3Place.parse(URI.create(google.uri("gs")));
    client = S3Clients.openGoogle(place, credentials(login()));
    return new S3Storage(place, client);
  }

  @AfterEach
  void close() {
    google.close();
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
  void givenTwoWriters_thenTheGenerationFencesTheSecond() throws IOException {
    var files = new S3SmallFiles(place, client);
    assertThat(files.create("record/1", new byte[] {1})).isTrue();
    assertThat(files.create("record/1", new byte[] {2})).isFalse();
    assertThat(files.read("record/1").orElseThrow()).containsExactly(1);
    files.delete("record/1");
    files.delete("record/1");
    assertThat(files.list("record")).isEmpty();
  }

  @Test
  void givenOnlyTheUri_thenCheckpointIsWrittenWithItsMetadata() throws Exception {
    SavingProcess.assertSaves(
        place.url(place.prefix()) + "?endpoint=" + google.url(),
        home,
        Map.of("GCE_METADATA_HOST", google.host()));
    var key = place.key("step-1", "manifest.json");
    assertThat(client.headObject(r -> r.bucket(place.bucket()).key(key)).metadata())
        .containsKey("muster-upload");
  }

  @Test
  void givenTokenThatExpires_thenItIsRenewedOnlyThen() throws IOException {
    var access = credentials(login());
    lifeSeconds = 1;
    var expiring = access.token();
    lifeSeconds = 3600;
    var lasting = access.token();
    assertThat(lasting).isNotEqualTo(expiring).isEqualTo(access.token());
  }

  @Test
  void givenFileInTheEnvironment_thenCheckpointIsWrittenWithItsToken() throws Exception {
    SavingProcess.assertSaves(
        place.url(place.prefix()) + "?endpoint=" + google.url(),
        home,
        Map.of("GOOGLE_APPLICATION_CREDENTIALS", "" + login(), "NO_GCE_CHECK", "true"));
  }

  // The grants are those of google/oauth2/_client.py in google-auth-library-python.
  @Test
  void givenCredentialFiles_thenTheirGrantsAreSent() throws Exception {
    var json = new ObjectMapper();
    var form = new ConcurrentHashMap<String, String>();
    try (var tokens =
        new Gateway(request -> {
          form.clear();
          for (var field : request.text().split("&")) {
            form.put(
                field.split("=")[0],
                URLDecoder.decode(field.split("=")[1], StandardCharsets.UTF_8));
          }
          return grant();
        })) {
      var file = home.resolve("application_default_credentials.json").toFile();
      var account = json.createObjectNode().put("token_uri", tokens.url() + "/token");
      json.writeValue(
          file,
          account
              .put("type", "authorized_user")
              .put("client_id", "i")
              .put("client_secret", "s")
              .put("refresh_token", "1//a+b"));
      assertThat(credentials(file.toPath()).token()).isEqualTo("token0");
      assertThat(form)
          .containsEntry("grant_type", "refresh_token")
          .containsEntry("refresh_token", "1//a+b")
          .containsKeys("client_id", "client_secret");

      var generator = KeyPairGenerator.getInstance("RSA");
      generator.initialize(2048);
      var keys = generator.generateKeyPair();
      var pem =
          "-----BEGIN %s-----\n%s\n-----END %1$s-----\n"
              .formatted(
                  "PRIVATE KEY",
                  Base64.getMimeEncoder().encodeToString(keys.getPrivate().getEncoded()));
      json.writeValue(
          file,
          account
              .put("type", "service_account")
              .put("client_email", "trainer")
              .put("private_key_id", "1")
              .put("private_key", pem));
      assertThat(credentials(file.toPath()).token()).isEqualTo("token1");
      assertThat(credentials(file.toPath()).lasting().orElseThrow().id()).isEqualTo("1");
      assertThat(form).containsEntry("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer");
      var jwt = form.get("assertion").split("\\.");
      var verifier = Signature.getInstance("SHA256withRSA");
      verifier.initVerify(keys.getPublic());
      verifier.update((jwt[0] + "." + jwt[1]).getBytes(StandardCharsets.US_ASCII));
      assertThat(verifier.verify(Base64.getUrlDecoder().decode(jwt[2]))).isTrue();
      assertThat(Base64.getUrlDecoder().decode(jwt[1]))
          .asString()
          .contains("\"iss\":\"trainer\"", "devstorage.read_write");
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"{\"type\": \"external_account\"}", "hunter2"})
  void givenUnusableCredentials_thenTheWaysAreNamedAndNoSecret(String content) throws IOException {
    var file = Files.writeString(home.resolve("key"), content);
    try (var denied = S3Clients.openGoogle(place, credentials(file))) {
      assertThatThrownBy(new S3Storage(place, denied)::steps)
          .hasMessageContainingAll("place=gs://", "application-default login")
          .hasMessageNotContaining("hunter2");
    }
  }
}
