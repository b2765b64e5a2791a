package dev.muster.storage.s3;

import com.fasterxml.jackson.core.JacksonException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.muster.worker.checkpoint.storage.SmallFiles.Credential;
import java.io.IOException;
import java.net.URI;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.Signature;
import java.security.spec.PKCS8EncodedKeySpec;
import java.time.Instant;
import java.time.InstantSource;
import java.util.Base64;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import software.amazon.awssdk.http.ContentStreamProvider;
import software.amazon.awssdk.http.HttpExecuteRequest;
import software.amazon.awssdk.http.SdkHttpMethod;
import software.amazon.awssdk.http.SdkHttpRequest;
import software.amazon.awssdk.http.apache5.Apache5HttpClient;
import software.amazon.awssdk.http.apache5.ProxyConfiguration;

/**
 * OAuth tokens from Google's Application Default Credentials: the file that the environment names,
 * else that of gcloud, else the metadata server. Google's own library would bring Guava and a
 * second HTTP client. Any thread.
 */
final class GoogleCredentials {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final String TOKENS = "https://oauth2.googleapis.com/token";
  private static final String SCOPE = "https://www.googleapis.com/auth/devstorage.read_write";
  private static final long ASSERTION_SECONDS = 3600;

  /** Below the five minutes before its end until which the metadata server repeats a token. */
  private static final long MARGIN_SECONDS = 180;

  private final Map<String, String> environment;
  private final InstantSource clock;
  private String token;
  private Instant renewal = Instant.MIN;

  GoogleCredentials(Map<String, String> environment, InstantSource clock) {
    this.environment = environment;
    this.clock = clock;
  }

  /** Returns a token that is valid for some more minutes. */
  synchronized String token() throws IOException {
    var now = clock.instant();
    if (now.isBefore(renewal)) {
      return token;
    }
    var file = file();
    try {
      var granted = file.isPresent() ? fromFile(file.get()) : fromMetadataServer();
      token = field(granted, "access_token");
      renewal = now.plusSeconds(granted.path("expires_in").asLong() - MARGIN_SECONDS);
      return token;
    } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
      throw new IOException(
          ("no token for Google Cloud Storage: source=%s cause=%s; run gcloud auth"
                  + " application-default login, set GOOGLE_APPLICATION_CREDENTIALS to the key"
                  + " file of a service account, or give the VM or pod a service account")
              .formatted(file.map(Path::toString).orElse("the metadata server"), e),
          e);
    }
  }

  /** Returns the key of a service account. A user's refresh token changes with each login. */
  Optional<Credential> lasting() throws IOException {
    var file = file();
    var account = file.isEmpty() ? JSON.nullNode() : parse(Files.readAllBytes(file.get()));
    return Optional.ofNullable(account.get("private_key"))
        .map(key -> new Credential(account.path("private_key_id").asText(), key.asText()));
  }

  private Optional<String> variable(String name) {
    return Optional.ofNullable(environment.get(name)).filter(value -> !value.isEmpty());
  }

  private Optional<Path> file() {
    var gcloud =
        variable("CLOUDSDK_CONFIG")
            .or(() -> variable("HOME").map(home -> home + "/.config/gcloud"))
            .map(folder -> Path.of(folder, "application_default_credentials.json"));
    return variable("GOOGLE_APPLICATION_CREDENTIALS")
        .map(Path::of)
        .or(() -> gcloud.filter(Files::exists));
  }

  private JsonNode fromFile(Path file) throws IOException, GeneralSecurityException {
    var account = parse(Files.readAllBytes(file));
    var type = field(account, "type");
    var fields =
        switch (type) {
          case "service_account" ->
              Map.of(
                  "grant_type",
                  "urn:ietf:params:oauth:grant-type:jwt-bearer",
                  "assertion",
                  assertion(account));
          case "authorized_user" ->
              Map.of(
                  "grant_type", "refresh_token",
                  "client_id", field(account, "client_id"),
                  "client_secret", field(account, "client_secret"),
                  "refresh_token", field(account, "refresh_token"));
          default -> throw new IOException("credentials of type " + type + " are not supported");
        };
    var form =
        fields.keySet().stream()
            .map(name -> name + "=" + URLEncoder.encode(fields.get(name), StandardCharsets.UTF_8))
            .collect(Collectors.joining("&"));
    var request =
        SdkHttpRequest.builder()
            .method(SdkHttpMethod.POST)
            .uri(URI.create(account.path("token_uri").asText(TOKENS)))
            .putHeader("Content-Type", "application/x-www-form-urlencoded")
            .putHeader("Content-Length", Integer.toString(form.length()))
            .build();
    return send(S3Clients.http(), request, ContentStreamProvider.fromUtf8String(form));
  }

  /** Returns a signed JWT, as RFC 7523 exchanges it for a token. */
  private String assertion(JsonNode account) throws IOException, GeneralSecurityException {
    long now = clock.instant().getEpochSecond();
    var claims =
        JSON.createObjectNode()
            .put("iss", field(account, "client_email"))
            .put("scope", SCOPE)
            .put("aud", TOKENS)
            .put("iat", now)
            .put("exp", now + ASSERTION_SECONDS);
    var header = Map.of("alg", "RS256", "typ", "JWT", "kid", field(account, "private_key_id"));
    var signed =
        base64(JSON.writeValueAsBytes(header)) + "." + base64(JSON.writeValueAsBytes(claims));
    var key =
        Base64.getMimeDecoder()
            .decode(field(account, "private_key").replaceAll("-----[A-Z ]+-----", ""));
    var signer = Signature.getInstance("SHA256withRSA");
    signer.initSign(KeyFactory.getInstance("RSA").generatePrivate(new PKCS8EncodedKeySpec(key)));
    signer.update(signed.getBytes(StandardCharsets.US_ASCII));
    return signed + "." + base64(signer.sign());
  }

  private JsonNode fromMetadataServer() throws IOException {
    var host = variable("GCE_METADATA_HOST").orElse("metadata.google.internal");
    var uri = "http://" + host + "/computeMetadata/v1/instance/service-accounts/default/token";
    var request =
        SdkHttpRequest.builder()
            .method(SdkHttpMethod.GET)
            .uri(URI.create(uri))
            .putHeader("Metadata-Flavor", "Google")
            .build();
    var noProxy =
        ProxyConfiguration.builder()
            .useSystemPropertyValues(false)
            .useEnvironmentVariableValues(false)
            .build();
    return send(S3Clients.http().proxyConfiguration(noProxy), request, null);
  }

  /** Reads a resource of Google's JSON API with these credentials. */
  JsonNode get(URI resource) throws IOException {
    var request =
        SdkHttpRequest.builder()
            .method(SdkHttpMethod.GET)
            .uri(resource)
            .putHeader("Authorization", "Bearer " + token())
            .build();
    return send(S3Clients.http(), request, null);
  }

  private static JsonNode send(
      Apache5HttpClient.Builder client, SdkHttpRequest request, ContentStreamProvider body)
      throws IOException {
    try (var http = client.build()) {
      var reply =
          http.prepareRequest(
                  HttpExecuteRequest.builder().request(request).contentStreamProvider(body).build())
              .call();
      var bytes =
          reply.responseBody().isPresent()
              ? reply.responseBody().get().readAllBytes()
              : new byte[0];
      if (!reply.httpResponse().isSuccessful()) {
        throw new IOException(
            "%s answered %d %.300s"
                .formatted(
                    request.host(),
                    reply.httpResponse().statusCode(),
                    new String(bytes, StandardCharsets.UTF_8).replaceAll("\\s+", " ")));
      }
      return parse(bytes);
    }
  }

  private static JsonNode parse(byte[] text) throws IOException {
    try {
      return JSON.readTree(text);
    } catch (JacksonException mayQuoteSecrets) {
      throw new IOException("not JSON");
    }
  }

  private static String field(JsonNode object, String name) throws IOException {
    if (!object.hasNonNull(name)) {
      throw new IOException("the field " + name + " is missing");
    }
    return object.get(name).asText();
  }

  private static String base64(byte[] bytes) {
    return Base64.getUrlEncoder().withoutPadding().encodeToString(bytes);
  }
}
