package dev.muster.storage.s3;

import dev.muster.state.storage.SmallFiles;
import java.io.IOException;
import java.nio.file.AccessDeniedException;
import java.nio.file.NoSuchFileException;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletionException;
import java.util.function.Supplier;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.identity.spi.AwsSessionCredentialsIdentity;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.S3Exception;

/** Small files as objects. A file is created with a conditional write ({@code If-None-Match}). */
final class S3SmallFiles implements SmallFiles {
  private static final int OK = 200;
  private static final int CONFLICT = 409;
  private static final int PRECONDITION_FAILED = 412;
  private static final int NOT_IMPLEMENTED = 501;

  /** Wrong credentials, a missing bucket, and a request that the store does not know. */
  private static final Set<Integer> DEFINITE = Set.of(401, 403, 404, NOT_IMPLEMENTED);

  private final S3Place place;
  private final S3Client client;
  private final Requests requests;
  private final GoogleAccess google; // null: the client has the credentials
  private volatile boolean conditionsChecked;

  S3SmallFiles(S3Place place, S3Client client) {
    this(place, client, null);
  }

  S3SmallFiles(S3Place place, S3Client client, GoogleAccess google) {
    this.google = google;
    this.place = place;
    this.client = client;
    this.requests = new Requests(place);
  }

  @Override
  public Optional<Credential> lastingCredential() throws IOException {
    if (google != null) {
      return google.lasting();
    }
    try {
      var key = client.serviceClientConfiguration().credentialsProvider().resolveIdentity().join();
      return key instanceof AwsSessionCredentialsIdentity || key.secretAccessKey() == null
          ? Optional.empty()
          : Optional.of(new Credential(key.accessKeyId(), key.secretAccessKey()));
    } catch (SdkException | CompletionException e) {
      throw new IOException("no credentials for the object store: place=" + place, e);
    }
  }

  @Override
  public boolean create(String path, byte[] content) throws IOException {
    requireFencing();
    // The SDK repeats a request whose answer was lost, and the repetition finds the object.
    return putIfAbsent(path, content)
        || read(path).filter(found -> Arrays.equals(found, content)).isPresent();
  }

  /**
   * Each process probes with an object key of its own, because R2 and Google take one write per
   * second and key.
   */
  @Override
  public void requireFencing() throws IOException {
    if (conditionsChecked) {
      return;
    }
    var probe = ".probe-" + UUID.randomUUID();
    putIfAbsent(probe, new byte[1]);
    try {
      if (putIfAbsent(probe, new byte[1])) {
        throw cannotFence("ignores");
      }
    } finally {
      delete(probe);
    }
    conditionsChecked = true;
  }

  private IOException cannotFence(String verb) {
    return refusal(
        ("the object store %s %s, so two nodes could both begin a named run: place=%s; name a"
             + " bucket of Google Cloud Storage as gs://BUCKET/PREFIX; otherwise use a store with"
             + " conditional writes, such as Amazon S3, or a folder on NFS, Lustre or SMB, or run"
             + " without --name")
            .formatted(
                verb, place.isGoogles() ? GcsHttpClient.PRECONDITION : "If-None-Match", place));
  }

  private boolean putIfAbsent(String path, byte[] content) throws IOException {
    var key = place.key(FOLDER, path);
    int status =
        run(
            "create file",
            key,
            () -> {
              try {
                client.putObject(
                    r -> r.bucket(place.bucket()).key(key).ifNoneMatch("*"),
                    RequestBody.fromBytes(content));
                return OK;
              } catch (S3Exception e) {
                if (Set.of(PRECONDITION_FAILED, CONFLICT, NOT_IMPLEMENTED)
                    .contains(e.statusCode())) {
                  return e.statusCode();
                }
                throw e;
              }
            });
    if (status == NOT_IMPLEMENTED) {
      throw cannotFence("refuses");
    }
    return status == OK;
  }

  @Override
  public void write(String path, byte[] content) throws IOException {
    var key = place.key(FOLDER, path);
    run(
        "write file",
        key,
        () ->
            client.putObject(
                r -> r.bucket(place.bucket()).key(key), RequestBody.fromBytes(content)));
  }

  @Override
  public Optional<byte[]> read(String path) throws IOException {
    var key = place.key(FOLDER, path);
    try {
      return Optional.of(
          run(
              "read file",
              key,
              () -> client.getObjectAsBytes(r -> r.bucket(place.bucket()).key(key)).asByteArray()));
    } catch (NoSuchFileException absent) {
      return Optional.empty();
    }
  }

  @Override
  public List<String> list(String folder) throws IOException {
    var prefix = place.key(FOLDER, folder.isEmpty() ? "" : folder + "/");
    return run(
        "list files",
        prefix,
        () -> {
          var keys = new TreeSet<String>();
          for (var page :
              client.listObjectsV2Paginator(
                  r -> r.bucket(place.bucket()).prefix(prefix).delimiter("/"))) {
            page.contents().forEach(object -> keys.add(object.key()));
            page.commonPrefixes().forEach(below -> keys.add(below.prefix()));
          }
          return keys.stream()
              .map(key -> key.substring(prefix.length()).replace("/", ""))
              .filter(name -> !name.isEmpty())
              .toList();
        });
  }

  @Override
  public void delete(String path) throws IOException {
    try {
      requests.delete(client, place.key(FOLDER, path));
    } catch (IOException e) {
      throw classified(e);
    }
  }

  private <T> T run(String what, String key, Supplier<T> request) throws IOException {
    try {
      return requests.run(what, key, request);
    } catch (IOException e) {
      throw classified(e);
    }
  }

  private static IOException classified(IOException e) {
    return e.getCause() instanceof S3Exception answer && DEFINITE.contains(answer.statusCode())
        ? refusal(e.getMessage())
        : e;
  }

  private static IOException refusal(String reason) {
    return new AccessDeniedException(null, null, reason);
  }
}
