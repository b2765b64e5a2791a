package dev.muster.master.console;

import static java.nio.charset.StandardCharsets.US_ASCII;

import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.tls.Sealing;
import dev.muster.protocol.wire.Secret;
import dev.muster.state.storage.SmallFiles;
import dev.muster.state.storage.Storages;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The record of a named run beside its checkpoints, for the masters of later commands on other
 * nodes. The leader rewrites one file until the file is full. The files are encrypted, since events
 * may quote a script's arguments. Thread-safe; a thread of its own uses the storage.
 */
final class RecordArchive {
  private static final Logger LOG = LoggerFactory.getLogger(RecordArchive.class);
  private static final String FOLDER = "life";
  private static final int FULL_BYTES = 256 << 10;
  private static final long EVENT_MILLIS = 500;
  private static final long SAMPLE_MILLIS = 30_000;
  private static final long PATIENCE_SECONDS = 10;

  private final Callable<SmallFiles> files;
  private final Sealing sealing;
  private final BooleanSupplier leads;
  private final ScheduledThreadPoolExecutor storage =
      new ScheduledThreadPoolExecutor(1, Thread.ofPlatform().daemon().name("archive").factory());
  private final List<RecordLine> unwritten = new ArrayList<>(); // guarded by this
  private long dueMillis = Long.MAX_VALUE; // guarded by this
  // Only the storage's thread uses the fields below.
  private final List<RecordLine> linesOfOpenFile = new ArrayList<>();
  private String name;
  private boolean hasFailed;

  RecordArchive(Callable<SmallFiles> files, Secret ofRun, BooleanSupplier leads) {
    this.files = files;
    this.sealing = new Sealing(ofRun.derived(FOLDER));
    this.leads = leads;
    storage.setExecuteExistingDelayedTasksAfterShutdownPolicy(false);
  }

  /**
   * Touches no storage yet.
   *
   * @param leads whether this master's lines are to be stored
   * @return null unless the folder is that of a named run's node
   */
  static RecordArchive of(RunFolder folder, JobSpec job, BooleanSupplier leads) throws IOException {
    var place = job.checkpoint().folder();
    return place.isEmpty() || Files.notExists(folder.runId())
        ? null
        : new RecordArchive(() -> Storages.smallFiles(place), Secret.read(folder.secret()), leads);
  }

  /** Returns the stored lines in the order of time; none if the storage does not answer soon. */
  Iterator<RecordLine> read() throws InterruptedException {
    try {
      var all = storage.submit(this::fetch).get(PATIENCE_SECONDS, TimeUnit.SECONDS);
      return all.stream().flatMap(RecordArchive::lines).iterator();
    } catch (ExecutionException | TimeoutException e) {
      LOG.warn("cannot read what other nodes have recorded, so figures omit it: cause={}", "" + e);
      return List.<RecordLine>of().iterator();
    }
  }

  private List<byte[]> fetch() throws Exception {
    var stored = files.call();
    var all = new ArrayList<byte[]>();
    for (var file : stored.list(FOLDER)) {
      stored
          .read(FOLDER + "/" + file)
          .flatMap(sealed -> sealing.open(new String(sealed, US_ASCII)))
          .ifPresent(all::add);
    }
    return all;
  }

  private static Stream<RecordLine> lines(byte[] compressed) {
    try (var in = new GZIPInputStream(new ByteArrayInputStream(compressed))) {
      return Stream.of(RunJson.value(in.readAllBytes(), RecordLine[].class));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** Stores a line soon, if this master leads. */
  synchronized void add(RecordLine line) {
    if (!leads.getAsBoolean()) {
      return;
    }
    unwritten.add(line);
    long afterMillis = line.event() == null ? SAMPLE_MILLIS : EVENT_MILLIS;
    if (line.atEpochMillis() + afterMillis < dueMillis) {
      dueMillis = line.atEpochMillis() + afterMillis;
      var _ = storage.schedule(this::write, afterMillis, TimeUnit.MILLISECONDS);
    }
  }

  private synchronized List<RecordLine> takeUnwritten() {
    var taken = List.copyOf(unwritten);
    unwritten.clear();
    dueMillis = Long.MAX_VALUE;
    return taken;
  }

  /** After a failure, the lines go with the next write. */
  private void write() {
    var fresh = takeUnwritten();
    if (fresh.isEmpty()) {
      return;
    }
    if (linesOfOpenFile.isEmpty()) {
      name = "%s/%015d-%s".formatted(FOLDER, fresh.getFirst().atEpochMillis(), UUID.randomUUID());
    }
    linesOfOpenFile.addAll(fresh);
    try {
      var json = RunJson.bytes(linesOfOpenFile);
      var compressed = new ByteArrayOutputStream();
      try (var out = new GZIPOutputStream(compressed)) {
        out.write(json);
      }
      files.call().write(name, sealing.seal(compressed.toByteArray()).getBytes(US_ASCII));
      if (json.length >= FULL_BYTES) {
        linesOfOpenFile.clear();
      }
      hasFailed = false;
    } catch (Exception e) {
      if (!hasFailed) {
        LOG.warn("cannot store the run's record; the run continues: cause={}", "" + e);
      }
      hasFailed = true;
    }
  }

  /** Stores the last lines, but does not wait long for a storage that does not answer. */
  void close() {
    CompletableFuture.runAsync(this::write, storage)
        .completeOnTimeout(null, 2, TimeUnit.SECONDS)
        .join();
    storage.shutdown();
  }
}
