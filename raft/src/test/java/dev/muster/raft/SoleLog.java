package dev.muster.raft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/** The log of one member in a real file, with entries of text. */
final class SoleLog implements SharedLog.Host, SharedLog.Listener, AutoCloseable {
  private final ScheduledExecutorService thread =
      Executors.newSingleThreadScheduledExecutor(Thread.ofPlatform().daemon().factory());
  private final CompletableFuture<SharedLog.Term> term = new CompletableFuture<>();
  private final SharedLog log;

  SoleLog(Path folder) throws IOException {
    log = RaftLogs.open(folder.resolve("log.mv"), "a", List.of("a"), "", 1, this, this);
  }

  static List<String> stored(Path folder) throws IOException {
    return texts(RaftLogs.entries(folder.resolve("log.mv")));
  }

  private static List<String> texts(List<byte[]> entries) {
    return entries.stream().map(bytes -> new String(bytes, UTF_8)).toList();
  }

  /** Returns what the file had when it was opened. */
  List<String> entries() {
    return texts(term.join().entries());
  }

  void append(String entry, boolean begins, Runnable durable) {
    term.join().append(entry.getBytes(UTF_8), begins, durable);
  }

  @Override
  public long nowNs() {
    return System.nanoTime();
  }

  @Override
  public void execute(Runnable task) {
    thread.execute(task);
  }

  @Override
  public void schedule(Runnable task, long delayNs) {
    var _ = thread.schedule(task, delayNs, TimeUnit.NANOSECONDS);
  }

  @Override
  public void send(String address, byte[] message) {
    throw new AssertionError("a sole member has sent a message to " + address);
  }

  @Override
  public void leads(SharedLog.Term begun) {
    term.complete(begun);
  }

  @Override
  public void follows(String leader) {}

  @Override
  public void failed(String reason) {
    term.completeExceptionally(new IllegalStateException(reason));
  }

  @Override
  public void close() {
    log.close().toCompletableFuture().join();
    thread.shutdownNow();
  }
}
