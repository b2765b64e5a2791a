package dev.muster.storage.s3;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.function.UnaryOperator;
import software.amazon.awssdk.auth.credentials.AnonymousCredentialsProvider;
import software.amazon.awssdk.core.checksums.RequestChecksumCalculation;
import software.amazon.awssdk.core.checksums.ResponseChecksumValidation;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.http.apache5.Apache5HttpClient;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.s3.LegacyMd5Plugin;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.S3ClientBuilder;

/**
 * Connects as the SDK's standard chain says: environment, profile, container, instance. Amazon's
 * own store gets what the SDK does by itself; others get the protocol as it was before 2025, which
 * all of them know: the bucket in the path, no checksums behind chunks, MD5 where one is required.
 */
final class S3Clients {
  private static final Duration CONNECT = Duration.ofSeconds(5);

  /** Of silence, not of a whole transfer. */
  private static final Duration SILENCE = Duration.ofSeconds(60);

  /** What servers that know no regions are told. */
  private static final Region ANY = Region.US_EAST_1;

  static final URI GOOGLE = URI.create("https://storage.googleapis.com");

  /** For listings and small files, and for callers that move a block themselves. */
  private static final int SPARE_CONNECTIONS = 50;

  private S3Clients() {}

  static S3Client open(S3Place place) throws IOException {
    return open(place, builder -> builder);
  }

  /**
   * @throws IOException nothing says in which region
   */
  static S3Client open(S3Place place, UnaryOperator<S3ClientBuilder> more) throws IOException {
    try {
      return more.apply(isAmazons(place) ? builder(place) : plain(builder(place), place)).build();
    } catch (SdkException e) {
      throw new IOException(
          "cannot reach the object store: place=%s reason=%s; set AWS_REGION, or add ?region=NAME"
              .formatted(place, e.getMessage()),
          e);
    }
  }

  /**
   * Opens a client of Google's XML API, which takes no credentials or endpoint from AWS's files.
   */
  static S3Client openGoogle(S3Place place, GoogleAccess credentials) {
    return plain(builder(), place)
        .httpClient(new GcsHttpClient(http(place).build(), credentials))
        .credentialsProvider(AnonymousCredentialsProvider.create())
        .endpointOverride(place.endpoint().orElse(GOOGLE))
        .region(ANY)
        .fipsEnabled(false)
        .dualstackEnabled(false)
        .build();
  }

  static Apache5HttpClient.Builder http() {
    return Apache5HttpClient.builder().connectionTimeout(CONNECT).socketTimeout(SILENCE);
  }

  private static Apache5HttpClient.Builder http(S3Place place) {
    return http().maxConnections(place.connections() + SPARE_CONNECTIONS);
  }

  private static S3ClientBuilder builder() {
    return S3Client.builder()
        .overrideConfiguration(c -> c.addExecutionInterceptor(new SigningTurns()));
  }

  private static S3ClientBuilder builder(S3Place place) {
    var builder = builder().httpClientBuilder(http(place)).forcePathStyle(place.pathStyle());
    place.endpoint().ifPresent(builder::endpointOverride);
    if (place.region().isPresent()) {
      builder.region(Region.of(place.region().get()));
    } else if (place.endpoint().isPresent()) {
      builder.region(ANY);
    }
    return builder;
  }

  /** An endpoint may also come from the environment or a profile: the SDK knows. */
  private static boolean isAmazons(S3Place place) {
    try (var asked = builder(place).region(ANY).build()) {
      return asked.serviceClientConfiguration().endpointOverride().isEmpty();
    }
  }

  private static S3ClientBuilder plain(S3ClientBuilder builder, S3Place place) {
    return builder
        .forcePathStyle(!place.hostStyle())
        .serviceConfiguration(c -> c.chunkedEncodingEnabled(false))
        .requestChecksumCalculation(RequestChecksumCalculation.WHEN_REQUIRED)
        .responseChecksumValidation(ResponseChecksumValidation.WHEN_REQUIRED)
        .addPlugin(LegacyMd5Plugin.create());
  }
}
