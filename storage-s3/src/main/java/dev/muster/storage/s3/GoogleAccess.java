package dev.muster.storage.s3;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.google.api.client.http.GenericUrl;
import com.google.auth.http.HttpTransportFactory;
import com.google.auth.oauth2.GoogleCredentials;
import com.google.auth.oauth2.ServiceAccountCredentials;
import dev.muster.state.storage.SmallFiles.Credential;
import java.io.IOException;
import java.net.URI;
import java.util.Base64;
import java.util.Optional;

/** Access to Google Cloud Storage with Application Default Credentials. Any thread. */
final class GoogleAccess {
  private static final String SCOPE = "https://www.googleapis.com/auth/devstorage.read_write";

  /** Finds the credentials. A failed search is repeated with the next request. */
  interface Source {
    GoogleCredentials find(HttpTransportFactory transport) throws IOException;
  }

  private final Source source;
  private GoogleCredentials credentials;

  GoogleAccess(Source source) {
    this.source = source;
  }

  private synchronized GoogleCredentials credentials() throws IOException {
    try {
      if (credentials == null) {
        credentials = source.find(GoogleTransport::new).createScoped(SCOPE);
      }
      return credentials;
    } catch (IOException | RuntimeException e) {
      throw noToken(e);
    }
  }

  /** Returns a token that is valid for some more minutes. */
  String token() throws IOException {
    var found = credentials();
    try {
      found.refreshIfExpired();
      return found.getAccessToken().getTokenValue();
    } catch (IOException | RuntimeException e) {
      throw noToken(e);
    }
  }

  private static IOException noToken(Exception cause) {
    return new IOException(
        ("no token for Google Cloud Storage: cause=%s; run gcloud auth application-default login,"
                + " set GOOGLE_APPLICATION_CREDENTIALS to the key file of a service account, or"
                + " give the VM or pod a service account")
            .formatted(cause.toString().replaceAll("\\s+", " ")),
        cause);
  }

  /** Returns the key of a service account. A user's refresh token changes with each login. */
  Optional<Credential> lasting() throws IOException {
    return credentials() instanceof ServiceAccountCredentials account
        ? Optional.of(
            new Credential(
                account.getPrivateKeyId(),
                Base64.getEncoder().encodeToString(account.getPrivateKey().getEncoded())))
        : Optional.empty();
  }

  /** Reads a resource of Google's JSON API with these credentials. */
  JsonNode get(URI resource) throws IOException {
    var request =
        new GoogleTransport().createRequestFactory().buildGetRequest(new GenericUrl(resource));
    request.getHeaders().setAuthorization("Bearer " + token());
    return new ObjectMapper().readTree(request.execute().parseAsString());
  }
}
