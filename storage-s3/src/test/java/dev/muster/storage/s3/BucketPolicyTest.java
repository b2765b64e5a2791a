package dev.muster.storage.s3;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.google.auth.oauth2.AccessToken;
import com.google.auth.oauth2.GoogleCredentials;
import dev.muster.storage.s3.Gateway.Reply;
import java.io.IOException;
import java.net.URI;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import software.amazon.awssdk.auth.credentials.AnonymousCredentialsProvider;

/** Mocks that report a bucket's policy. The token server is a mock too. */
@Tag("slow")
class BucketPolicyTest {
  private static final Reply NO_RULES = Reply.error(404, "NoSuchLifecycleConfiguration");

  private Optional<String> ofGoogle(Reply policy) throws IOException {
    Gateway.Rules rules =
        request -> {
          boolean asked =
              request.uri().getPath().equals("/storage/v1/b/" + Store.BUCKET)
                  && "Bearer t".equals(request.headers().getFirst("Authorization"));
          return asked ? policy : Reply.of(404, "");
        };
    try (var google = new Gateway(rules)) {
      var credentials = new GoogleAccess(_ -> GoogleCredentials.create(new AccessToken("t", null)));
      return BucketPolicy.ofGoogle(S3Place.parse(URI.create(google.uri("gs"))), credentials)
          .keepsDeleted();
    }
  }

  @Test
  void givenGooglesDefault_thenTheWeekAndTheRemedyAreNamed() throws IOException {
    var week = "{\"softDeletePolicy\": {\"retentionDurationSeconds\": \"604800\"}}";
    assertThat(ofGoogle(Reply.of(200, week)).orElseThrow())
        .contains("for 7 days", "gs://checkpoints --clear-soft-delete");
    assertThat(ofGoogle(Reply.of(200, week.replace("604800", "0")))).isEmpty();
    assertThat(ofGoogle(Reply.of(200, "{\"versioning\": {\"enabled\": true}}")).orElseThrow())
        .contains("has versioning");
    assertThatThrownBy(() -> ofGoogle(Reply.of(403, ""))).hasMessageContaining("403");
  }

  private static Optional<String> ofAmazon(String status, Reply lifecycle) throws IOException {
    var versioning = "<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>";
    try (var amazon =
        new Gateway(r ->
            r.is("GET", "versioning") ? Reply.of(200, versioning.formatted(status)) : lifecycle)) {
      var place = S3Place.parse(URI.create("s3://checkpoints/runs/a?endpoint=" + amazon.url()));
      try (var client =
          S3Clients.open(
              place, b -> b.credentialsProvider(AnonymousCredentialsProvider.create()))) {
        return new S3Storage(place, client).keepsDeleted();
      }
    }
  }

  private static Reply expiring(String prefix) {
    return Reply.of(
        200,
        """
        <LifecycleConfiguration><Rule><Status>Enabled</Status><Filter><Prefix>%s</Prefix></Filter>
        <NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>
        </NoncurrentVersionExpiration></Rule></LifecycleConfiguration>
        """
            .formatted(prefix));
  }

  @Test
  void givenVersioning_thenItIsNamedUnlessOldVersionsOfThisPlaceExpire() throws IOException {
    assertThat(ofAmazon("Enabled", NO_RULES).orElseThrow()).contains("NoncurrentVersionExpiration");
    assertThat(ofAmazon("Enabled", expiring("logs/"))).isPresent();
    assertThat(ofAmazon("Enabled", expiring("runs/"))).isEmpty();
    assertThat(ofAmazon("Suspended", NO_RULES)).isEmpty();
  }
}
