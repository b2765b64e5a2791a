/**
 * Checkpoints in an S3-compatible object store or Google Cloud Storage. Found by its scheme, so
 * nothing else needs to know this package.
 *
 * <p>It ships with every installation, because cloud users often have no shared folder. Its jars
 * are in {@code lib/muster-storage}, off the class path, and are loaded when a URI is first opened.
 *
 * <p>{@code StepStorage} decides what is written and deleted in which order; this package only maps
 * the operations. A temporary file is a multipart upload, a rename is {@code
 * CompleteMultipartUpload}, fencing an older writer is {@code AbortMultipartUpload}, and leftovers
 * are found with {@code ListMultipartUploads}. Even a small file takes these three requests. A file
 * of known size is sent in many parts at once. Readers pin the ETag, so a replaced file is an error
 * and never a mixture. A request costs about as much as 4 MiB, so shorter ranges are read together
 * with the gaps between them.
 *
 * <p>The AWS SDK provides the usual credentials, regions and retries. It uses the Apache HTTP
 * client: with the smaller {@code url-connection-client}, uploads failed on keep-alive connections
 * that the server had closed.
 *
 * <p>Tests run {@code StorageContract} against S3Proxy, kill a writer before each request, and lose
 * each answer of a commit. docs/guides/storage.md lists how each store is tested.
 */
package dev.muster.storage.s3;
