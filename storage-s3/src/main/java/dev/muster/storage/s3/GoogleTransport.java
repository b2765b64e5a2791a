package dev.muster.storage.s3;

import com.google.api.client.http.HttpTransport;
import com.google.api.client.http.LowLevelHttpRequest;
import com.google.api.client.http.LowLevelHttpResponse;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import software.amazon.awssdk.http.HttpExecuteRequest;
import software.amazon.awssdk.http.SdkHttpMethod;
import software.amazon.awssdk.http.SdkHttpRequest;
import software.amazon.awssdk.http.SdkHttpResponse;
import software.amazon.awssdk.http.apache5.Apache5HttpClient;
import software.amazon.awssdk.http.apache5.ProxyConfiguration;

/**
 * Sends the requests of Google's library with the HTTP client of the checkpoints. The library's own
 * client ignores {@code HTTPS_PROXY}, which is the only way out of many clusters.
 */
final class GoogleTransport extends HttpTransport {
  @Override
  protected LowLevelHttpRequest buildRequest(String method, String url) {
    return new Request(SdkHttpMethod.fromValue(method), URI.create(url));
  }

  private static final class Request extends LowLevelHttpRequest {
    private final SdkHttpRequest.Builder head;
    private final Apache5HttpClient.Builder client = S3Clients.http();

    Request(SdkHttpMethod method, URI uri) {
      head = SdkHttpRequest.builder().method(method).uri(uri);
      if (uri.getScheme().equals("http")) { // a metadata server, which no proxy reaches
        client.proxyConfiguration(
            ProxyConfiguration.builder()
                .useSystemPropertyValues(false)
                .useEnvironmentVariableValues(false)
                .build());
      }
    }

    @Override
    public void addHeader(String name, String value) {
      head.appendHeader(name, value);
    }

    @Override
    public void setTimeout(int connectMs, int readMs) {
      client.connectionTimeout(Duration.ofMillis(connectMs));
      client.socketTimeout(Duration.ofMillis(readMs));
    }

    @Override
    public LowLevelHttpResponse execute() throws IOException {
      var request = HttpExecuteRequest.builder();
      if (getStreamingContent() != null) {
        var body = new ByteArrayOutputStream();
        getStreamingContent().writeTo(body);
        head.putHeader("Content-Type", getContentType());
        head.putHeader("Content-Length", Integer.toString(body.size()));
        request.contentStreamProvider(() -> new ByteArrayInputStream(body.toByteArray()));
      }
      try (var http = client.build()) {
        var reply = http.prepareRequest(request.request(head.build()).build()).call();
        var body = reply.responseBody();
        return new Response(
            reply.httpResponse(), body.isEmpty() ? new byte[0] : body.get().readAllBytes());
      }
    }
  }

  private static final class Response extends LowLevelHttpResponse {
    private final SdkHttpResponse head;
    private final List<Map.Entry<String, List<String>>> headers;
    private final byte[] body;

    Response(SdkHttpResponse head, byte[] body) {
      this.head = head;
      this.headers = List.copyOf(head.headers().entrySet());
      this.body = body;
    }

    @Override
    public InputStream getContent() {
      return new ByteArrayInputStream(body);
    }

    @Override
    public String getContentEncoding() {
      return head.firstMatchingHeader("Content-Encoding").orElse(null);
    }

    @Override
    public long getContentLength() {
      return body.length;
    }

    @Override
    public String getContentType() {
      return head.firstMatchingHeader("Content-Type").orElse(null);
    }

    @Override
    public String getStatusLine() {
      return null;
    }

    @Override
    public int getStatusCode() {
      return head.statusCode();
    }

    @Override
    public String getReasonPhrase() {
      return head.statusText().orElse(null);
    }

    @Override
    public int getHeaderCount() {
      return headers.size();
    }

    @Override
    public String getHeaderName(int index) {
      return headers.get(index).getKey();
    }

    @Override
    public String getHeaderValue(int index) {
      return String.join(",", headers.get(index).getValue());
    }
  }
}
