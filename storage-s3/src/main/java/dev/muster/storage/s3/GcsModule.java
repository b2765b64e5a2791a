package dev.muster.storage.s3;

import com.google.auth.oauth2.GoogleCredentials;
import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.SmallFiles;
import dev.muster.state.storage.StorageModule;
import java.io.IOException;
import java.net.URI;

/** {@code gs://bucket/prefix} in Google Cloud Storage, see docs/guides/storage.md. */
public final class GcsModule implements StorageModule {
  static final String SCHEME = "gs";

  @Override
  public String scheme() {
    return SCHEME;
  }

  @Override
  public CheckpointStorage open(URI uri) throws IOException {
    var place = S3Place.parse(uri);
    var credentials = credentials();
    return new S3Storage(
        place, S3Clients.openGoogle(place, credentials), BucketPolicy.ofGoogle(place, credentials));
  }

  @Override
  public SmallFiles smallFiles(URI uri) throws IOException {
    var place = S3Place.parse(uri);
    var credentials = credentials();
    return new S3SmallFiles(place, S3Clients.openGoogle(place, credentials), credentials);
  }

  private static GoogleAccess credentials() {
    return new GoogleAccess(GoogleCredentials::getApplicationDefault);
  }
}
