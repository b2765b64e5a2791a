package dev.muster.storage.s3;

import dev.muster.state.transfer.TransientException;
import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.NoSuchFileException;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Supplier;
import software.amazon.awssdk.core.exception.SdkException;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.S3Exception;

/**
 * Requests whose failures say what was asked of which object, why it failed, and what to do. A
 * request must be safe to repeat.
 */
record Requests(S3Place place) {
  private static final Set<Integer> THROTTLED = Set.of(429, 503);
  private static final Set<Integer> SERVER_ERRORS = Set.of(408, 500, 502, 504);
  private static final int ROUNDS = 20;
  private static final long PAUSE_MS_MAX = 2_000;

  /**
   * @param key of an object, or a prefix of some
   * @throws NoSuchFileException there is no such object
   * @throws IOException indefinite for what changes something: it may have been done
   */
  <T> T run(String what, String key, Supplier<T> request) throws IOException {
    try {
      return outlastThrottling(request);
    } catch (S3Exception e) {
      if (e.statusCode() == 404 && !absentBucket(e)) {
        throw new NoSuchFileException(place + ": no such object: " + key);
      }
      throw failed(what, key, e.getMessage() + advice(e), e);
    } catch (SdkException e) {
      throw failed(
          what, key, e.getMessage() + "; is the endpoint right, are there credentials?", e);
    }
  }

  /**
   * The SDK gives up within seconds, but a store throttles for as long as it needs to scale, and
   * one failed part loses the checkpoint of all ranks. Random pauses spread the ranks out.
   */
  private static <T> T outlastThrottling(Supplier<T> request) throws InterruptedIOException {
    for (int round = 1; ; round++) {
      try {
        return request.get();
      } catch (S3Exception e) {
        if (round == ROUNDS || !THROTTLED.contains(e.statusCode())) {
          throw e;
        }
      }
      try {
        Thread.sleep(ThreadLocalRandom.current().nextLong(PAUSE_MS_MAX));
      } catch (InterruptedException e) {
        Thread.currentThread().interrupt();
        throw new InterruptedIOException("interrupted while the object store was throttling");
      }
    }
  }

  /** Deletes an object if it exists. */
  void delete(S3Client client, String key) throws IOException {
    try {
      run("delete file", key, () -> client.deleteObject(r -> r.bucket(place.bucket()).key(key)));
    } catch (NoSuchFileException absent) {
      // Google answers 404 where Amazon answers 204.
    }
  }

  private IOException failed(String what, String key, String reason, SdkException e) {
    var message = "cannot %s: place=%s key=%s reason=%s".formatted(what, place, key, reason);
    return mayPass(e) ? new TransientException(message, e) : new IOException(message, e);
  }

  /** Throttling has had its rounds already. */
  private static boolean mayPass(SdkException e) {
    if (e instanceof S3Exception refusal) {
      return SERVER_ERRORS.contains(refusal.statusCode()) || "RequestTimeout".equals(code(refusal));
    }
    return e.getCause() instanceof IOException && !Thread.currentThread().isInterrupted();
  }

  private static boolean absentBucket(S3Exception e) {
    return "NoSuchBucket".equals(code(e));
  }

  static boolean absentUpload(S3Exception e) {
    return "NoSuchUpload".equals(code(e));
  }

  private static String code(S3Exception e) {
    return e.awsErrorDetails() == null ? "" : e.awsErrorDetails().errorCode();
  }

  private String advice(S3Exception e) {
    if (absentBucket(e)) {
      return "; create the bucket " + place.bucket() + " first, or name another";
    }
    if (e.statusCode() != 403 && e.statusCode() != 401) {
      return "";
    }
    return place.isGoogles()
        ? "; access denied: these credentials need roles/storage.objectAdmin there, and a VM needs"
            + " an access scope that allows writing"
        : "; access denied: these credentials need s3:ListBucket, s3:ListBucketMultipartUploads,"
            + " s3:GetObject, s3:PutObject, s3:DeleteObject and s3:AbortMultipartUpload there";
  }
}
