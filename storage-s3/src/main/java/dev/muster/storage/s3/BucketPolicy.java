package dev.muster.storage.s3;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.net.URI;
import java.nio.file.NoSuchFileException;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.BucketVersioningStatus;
import software.amazon.awssdk.services.s3.model.ExpirationStatus;
import software.amazon.awssdk.services.s3.model.LifecycleRule;

/** Asks a bucket whether it keeps deleted objects, and bills for them. */
interface BucketPolicy {
  /** See {@link dev.muster.state.storage.CheckpointStorage#keepsDeleted}. */
  Optional<String> keepsDeleted() throws IOException;

  /** Looks for versioning without a rule that expires the old versions of this place. */
  static BucketPolicy ofS3(S3Place place, S3Client client) {
    var requests = new Requests(place);
    return () -> {
      var versioning =
          requests.run(
              "read the versioning",
              "",
              () -> client.getBucketVersioning(r -> r.bucket(place.bucket())));
      if (versioning.status() != BucketVersioningStatus.ENABLED
          || rules(requests, client).stream().anyMatch(rule -> expiresOldVersions(rule, place))) {
        return Optional.empty();
      }
      return Optional.of(
          ("the bucket %s has versioning, so it keeps deleted checkpoints and bills for them."
                  + " Add a lifecycle rule with NoncurrentVersionExpiration, or use another bucket")
              .formatted(place.bucket()));
    };
  }

  private static List<LifecycleRule> rules(Requests requests, S3Client client) throws IOException {
    var bucket = requests.place().bucket();
    try {
      return requests.run(
          "read the lifecycle rules",
          "",
          () -> client.getBucketLifecycleConfiguration(r -> r.bucket(bucket)).rules());
    } catch (NoSuchFileException none) {
      return List.of();
    }
  }

  private static boolean expiresOldVersions(LifecycleRule rule, S3Place place) {
    var filter = rule.filter();
    var prefix =
        filter == null ? null : filter.and() == null ? filter.prefix() : filter.and().prefix();
    return rule.status() == ExpirationStatus.ENABLED
        && rule.noncurrentVersionExpiration() != null
        && place.prefix().startsWith(Objects.requireNonNullElse(prefix, ""));
  }

  /** Looks for soft delete and versioning, with the JSON API, which reports both at once. */
  static BucketPolicy ofGoogle(S3Place place, GoogleAccess credentials) {
    URI uri =
        place
            .endpoint()
            .orElse(S3Clients.GOOGLE)
            .resolve(
                "/storage/v1/b/"
                    + place.bucket()
                    + "?fields=softDeletePolicy,versioning,lifecycle");
    return () -> keptByGoogle(place.bucket(), credentials.get(uri));
  }

  private static Optional<String> keptByGoogle(String bucket, JsonNode policy) {
    long seconds = policy.at("/softDeletePolicy/retentionDurationSeconds").asLong();
    if (seconds > 0) {
      return Optional.of(
          ("the bucket %1$s has soft delete, so it keeps deleted checkpoints for %2$d days and"
                  + " bills for them. Turn it off with: gcloud storage buckets update gs://%1$s"
                  + " --clear-soft-delete")
              .formatted(bucket, Math.ceilDiv(seconds, 86_400)));
    }
    boolean expires = policy.at("/lifecycle/rule").findValuesAsText("type").contains("Delete");
    if (policy.at("/versioning/enabled").asBoolean() && !expires) {
      return Optional.of(
          ("the bucket %s has versioning, so it keeps deleted checkpoints and bills for them."
                  + " Add a lifecycle rule that deletes noncurrent versions, or use another bucket")
              .formatted(bucket));
    }
    return Optional.empty();
  }
}
