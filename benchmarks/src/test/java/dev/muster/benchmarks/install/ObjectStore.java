package dev.muster.benchmarks.install;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.gaul.s3proxy.S3Proxy;
import org.gaul.s3proxy.auth.AuthenticationType;
import org.gaul.s3proxy.nio2blob.TransientNio2BlobStore;
import software.amazon.awssdk.services.s3.model.S3Object;

/** An S3 server on loopback that checks signatures, and a token service that issues its keys. */
final class ObjectStore implements AutoCloseable {
  private static final String BUCKET = "checkpoints";
  private static final String NO_METADATA = "AWS_EC2_METADATA_DISABLED=true";
  private static final String ISSUED =
      """
      <AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
      <AccessKeyId>access</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>
      <SessionToken>session</SessionToken><Expiration>2200-01-01T00:00:00Z</Expiration>
      </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>
      """;

  private final TransientNio2BlobStore blobs = new TransientNio2BlobStore();
  private final HttpServer tokens = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
  private final S3Proxy server =
      S3Proxy.builder()
          .blobStore(blobs)
          .endpoint(URI.create("http://127.0.0.1:0"))
          .awsAuthentication(AuthenticationType.AWS_V4, "access", "secret")
          .ignoreUnknownHeaders(true) // the session token
          .build();

  ObjectStore() throws Exception {
    blobs.createContainer(BUCKET);
    server.start();
    tokens.createContext("/", ObjectStore::issue);
    tokens.start();
  }

  private static void issue(HttpExchange exchange) throws IOException {
    try (exchange) {
      exchange.getRequestBody().readAllBytes();
      exchange.sendResponseHeaders(200, 0);
      exchange.getResponseBody().write(ISSUED.getBytes(StandardCharsets.UTF_8));
    }
  }

  String uri() {
    return "s3://" + BUCKET + "/run?endpoint=http://127.0.0.1:" + server.getPort();
  }

  /** The variables of a user who has the keys. */
  List<String> keys() {
    return List.of(NO_METADATA, "AWS_ACCESS_KEY_ID=access", "AWS_SECRET_ACCESS_KEY=secret");
  }

  /** The variables of a pod with a service account, whose token is written into that folder. */
  List<String> serviceAccount(Path folder) throws IOException {
    return List.of(
        NO_METADATA,
        "AWS_REGION=us-east-1",
        "AWS_ROLE_ARN=arn:aws:iam::000000000000:role/test",
        "AWS_WEB_IDENTITY_TOKEN_FILE=" + Files.writeString(folder.resolve("token"), "dummy"),
        "AWS_ENDPOINT_URL_STS=http://127.0.0.1:" + tokens.getAddress().getPort());
  }

  List<String> objects() {
    return blobs.list(BUCKET).contents().stream().map(S3Object::key).toList();
  }

  @Override
  public void close() throws Exception {
    tokens.stop(0);
    server.stop();
  }
}
