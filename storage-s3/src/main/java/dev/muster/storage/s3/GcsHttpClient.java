package dev.muster.storage.s3;

import java.io.IOException;
import java.util.Locale;
import software.amazon.awssdk.core.exception.SdkClientException;
import software.amazon.awssdk.http.ExecutableHttpRequest;
import software.amazon.awssdk.http.HttpExecuteRequest;
import software.amazon.awssdk.http.HttpExecuteResponse;
import software.amazon.awssdk.http.SdkHttpClient;
import software.amazon.awssdk.http.SdkHttpMethod;
import software.amazon.awssdk.http.SdkHttpRequest;

/**
 * Turns the S3 client's requests into those of Google's XML API, which has the same paths and
 * bodies. Google ignores {@code If-None-Match} on writes, and refuses its own precondition in a
 * request that has any {@code x-amz-} header. So no such header is sent, and an OAuth token takes
 * the place of Amazon's signature.
 */
record GcsHttpClient(SdkHttpClient http, GoogleAccess credentials) implements SdkHttpClient {
  static final String PRECONDITION = "x-goog-if-generation-match";

  private static final String AMAZONS_METADATA = "x-amz-meta-";
  private static final String GOOGLES_METADATA = "x-goog-meta-";

  @Override
  public ExecutableHttpRequest prepareRequest(HttpExecuteRequest request) {
    var sent =
        http.prepareRequest(
            HttpExecuteRequest.builder()
                .request(forGoogle(request.httpRequest()))
                .contentStreamProvider(request.contentStreamProvider().orElse(null))
                .build());
    return new ExecutableHttpRequest() {
      @Override
      public HttpExecuteResponse call() throws IOException {
        return fromGoogle(sent.call());
      }

      @Override
      public void abort() {
        sent.abort();
      }
    };
  }

  private SdkHttpRequest forGoogle(SdkHttpRequest request) {
    var changed = request.toBuilder().clearHeaders();
    request.forEachHeader((header, values) -> {
      var name = header.toLowerCase(Locale.ROOT).replace(AMAZONS_METADATA, GOOGLES_METADATA);
      if (name.equals("if-none-match") && request.method() == SdkHttpMethod.PUT) {
        changed.putHeader(PRECONDITION, "0");
      } else if (!name.startsWith("x-amz-")) {
        changed.putHeader(name, values);
      }
    });
    try {
      return changed.putHeader("Authorization", "Bearer " + credentials.token()).build();
    } catch (IOException e) {
      throw SdkClientException.create(e.getMessage(), e);
    }
  }

  private static HttpExecuteResponse fromGoogle(HttpExecuteResponse response) {
    var changed = response.httpResponse().toBuilder().clearHeaders();
    response
        .httpResponse()
        .forEachHeader((name, values) ->
            changed.putHeader(
                name.toLowerCase(Locale.ROOT).replace(GOOGLES_METADATA, AMAZONS_METADATA), values));
    return HttpExecuteResponse.builder()
        .response(changed.build())
        .responseBody(response.responseBody().orElse(null))
        .build();
  }

  @Override
  public void close() {
    http.close();
  }
}
