package dev.muster.storage.s3;

import dev.muster.state.storage.PendingFile;
import dev.muster.state.storage.StepStorage;
import dev.muster.state.storage.StoredFile;
import dev.muster.state.transfer.TransferPool;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.TreeSet;
import java.util.function.Predicate;
import java.util.stream.Gatherers;
import java.util.stream.Stream;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.CommonPrefix;
import software.amazon.awssdk.services.s3.model.MultipartUpload;
import software.amazon.awssdk.services.s3.model.ObjectIdentifier;

/**
 * Checkpoints as objects {@code <prefix>step-<n>/<file>}. An object is there at one instant, whole
 * ({@link S3Upload}), and the manifest is the last; so a crash at any instant leaves earlier
 * checkpoints whole, and uploads that nobody sees until the next checkpoint ends them. Needs a
 * store that shows at once what was written and deleted, as Amazon's does since 2020. Any thread,
 * as far as {@link dev.muster.state.storage.CheckpointStorage} allows.
 */
final class S3Storage extends StepStorage {
  private static final int DELETED_AT_ONCE = 1000;
  private static final int CONCURRENT_DELETIONS = 16;

  /** One connection needs about as long for this as the streams need to start. */
  private static final long LARGE_BYTES = 32 << 20;

  private final S3Place place;
  private final S3Client client;
  private final Requests requests;
  private final BucketPolicy policy;
  private final TransferPool connections;

  S3Storage(S3Place place, S3Client client) {
    this(place, client, BucketPolicy.ofS3(place, client));
  }

  S3Storage(S3Place place, S3Client client, BucketPolicy policy) {
    this.policy = policy;
    this.connections =
        new TransferPool(place.scheme(), place.connections(), S3Object.SEEK_BYTES, LARGE_BYTES);
    this.place = place;
    this.client = client;
    this.requests = new Requests(place);
  }

  @Override
  public TransferPool transfers() {
    return connections;
  }

  @Override
  public Optional<String> keepsDeleted() throws IOException {
    return policy.keepsDeleted();
  }

  private String key(long step, String file) {
    return place.key(directoryName(step), file);
  }

  @Override
  protected String place(long step) {
    return place.url(key(step, ""));
  }

  @Override
  protected PendingFile create(long step, String file) throws IOException {
    var key = key(step, file);
    for (var upload : listed(key)) {
      if (upload.key().equals(key)) {
        abort(client, requests, key, upload.uploadId());
      }
    }
    return new S3Upload(client, requests, connections, key);
  }

  @Override
  protected void abandon(long step, Predicate<String> files) throws IOException {
    var prefix = key(step, "");
    for (var upload : uploads(prefix)) {
      var file = upload.key().substring(prefix.length());
      if (ours(file) && files.test(file)) {
        abort(client, requests, upload.key(), upload.uploadId());
      }
    }
  }

  /**
   * MinIO lists by whole keys only, and all of a bucket. Rights may end at a prefix, so nobody is
   * asked for the bucket whose own place has some.
   */
  private List<MultipartUpload> uploads(String prefix) throws IOException {
    var found = listed(prefix);
    if (!found.isEmpty() || prefix.isEmpty()) {
      return found;
    }
    try {
      return listed("").stream().filter(u -> u.key().startsWith(prefix)).toList();
    } catch (IOException notAllowed) {
      return found;
    }
  }

  private List<MultipartUpload> listed(String prefix) throws IOException {
    try {
      return requests.run(
          "list unfinished uploads",
          prefix,
          () ->
              client
                  .listMultipartUploadsPaginator(r -> r.bucket(place.bucket()).prefix(prefix))
                  .uploads()
                  .stream()
                  .toList());
    } catch (NoSuchFileException none) {
      return List.of(); // rclone's answer until a bucket has had its first upload
    }
  }

  /** Nothing, when it is over already. */
  static void abort(S3Client client, Requests requests, String key, String id) throws IOException {
    var bucket = requests.place().bucket();
    try {
      requests.run(
          "abort the upload of checkpoint file",
          key,
          () -> client.abortMultipartUpload(r -> r.bucket(bucket).key(key).uploadId(id)));
    } catch (NoSuchFileException over) {
      // by its writer, or by another one that wants the name
    }
  }

  @Override
  protected void remove(long step, Predicate<String> files) throws IOException {
    var keys =
        files(step).stream()
            .map(Stored::file)
            .filter(file -> ours(file) && files.test(file))
            .map(file -> ObjectIdentifier.builder().key(key(step, file)).build())
            .toList();
    for (int i = 0; i < keys.size(); i += DELETED_AT_ONCE) {
      delete(step, keys.subList(i, Math.min(keys.size(), i + DELETED_AT_ONCE)));
    }
  }

  private void delete(long step, List<ObjectIdentifier> keys) throws IOException {
    if (place.isGoogles()) {
      deleteEach(keys);
      return;
    }
    var deleted =
        requests.run(
            "delete checkpoint files",
            key(step, ""),
            () ->
                client.deleteObjects(
                    r -> r.bucket(place.bucket()).delete(d -> d.objects(keys).quiet(true))));
    if (deleted.hasErrors()) {
      throw new IOException(
          "cannot delete checkpoint files: place=%s errors=%s"
              .formatted(place(step), deleted.errors()));
    }
  }

  /** Deleting a single object is what every version of Google's XML API has. */
  private void deleteEach(List<ObjectIdentifier> objects) throws IOException {
    try {
      objects.stream()
          .gather(
              Gatherers.mapConcurrent(
                  CONCURRENT_DELETIONS,
                  object -> {
                    try {
                      requests.delete(client, object.key());
                      return object;
                    } catch (IOException e) {
                      throw new UncheckedIOException(e);
                    }
                  }))
          .forEach(_ -> {});
    } catch (UncheckedIOException e) {
      throw e.getCause();
    }
  }

  /** A deletion that was answered holds. */
  @Override
  protected void settle(long step) {}

  /** A store on a file system, such as SeaweedFS, still lists a directory that has become empty. */
  @Override
  protected void tidy(long step) throws IOException {
    var directory = key(step, "");
    if (steps().contains(step) && isEmpty(directory)) {
      requests.delete(client, directory);
    }
  }

  private boolean isEmpty(String directory) throws IOException {
    return requests.run(
        "list checkpoint files",
        directory,
        () ->
            client
                .listObjectsV2Paginator(r -> r.bucket(place.bucket()).prefix(directory))
                .contents()
                .stream()
                .allMatch(object -> object.key().equals(directory)));
  }

  @Override
  public List<Long> steps() throws IOException {
    return requests.run(
        "list checkpoints",
        place.prefix(),
        () ->
            steps(
                client
                    .listObjectsV2Paginator(
                        r -> r.bucket(place.bucket()).prefix(place.prefix()).delimiter("/"))
                    .commonPrefixes()
                    .stream()
                    .map(CommonPrefix::prefix)));
  }

  /** Sorted; of keys or prefixes of them. */
  private List<Long> steps(Stream<String> keys) {
    return keys.map(key -> key.substring(place.prefix().length()))
        .filter(rest -> rest.indexOf('/') > 0)
        .map(rest -> stepOf(rest.substring(0, rest.indexOf('/'))))
        .filter(OptionalLong::isPresent)
        .map(OptionalLong::getAsLong)
        .distinct()
        .sorted()
        .toList();
  }

  @Override
  protected List<Long> begun() throws IOException {
    var begun = new TreeSet<>(steps());
    begun.addAll(steps(uploads(place.prefix()).stream().map(MultipartUpload::key)));
    return List.copyOf(begun);
  }

  @Override
  public List<Stored> files(long step) throws IOException {
    var prefix = key(step, "");
    return requests.run(
        "list checkpoint files",
        prefix,
        () -> {
          var files = new ArrayList<Stored>();
          client
              .listObjectsV2Paginator(r -> r.bucket(place.bucket()).prefix(prefix).delimiter("/"))
              .contents()
              .forEach(object ->
                  files.add(
                      new Stored(
                          object.key().substring(prefix.length()),
                          object.size(),
                          object.lastModified().toEpochMilli())));
          files.sort(Comparator.comparing(Stored::file)); // rclone lists by age
          return files;
        });
  }

  @Override
  public StoredFile open(long step, String file) throws IOException {
    if (!ours(file)) {
      throw new NoSuchFileException(place(step) + ": no file of a checkpoint: " + file);
    }
    var key = key(step, file);
    var head =
        requests.run(
            "open checkpoint file",
            key,
            () -> client.headObject(r -> r.bucket(place.bucket()).key(key)));
    return new S3Object(client, requests, key, head.contentLength(), head.eTag());
  }
}
