package dev.muster.worker.host;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.PeerId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.state.storage.Storages;
import dev.muster.worker.actor.Transport;
import java.io.IOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Shows the master which checkpoint storage this node sees. The first node that checks a folder
 * creates a file with a random identity there, and the other nodes read it. An exclusive create
 * goes to the server of a network file system, whereas a listing may come from a stale cache.
 */
final class StorageProbe implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(StorageProbe.class);
  private static final int READS = 250;
  private static final long BETWEEN_READS_NS = 20_000_000L;

  private final NodeId node;
  private final Checkpoints checkpoints;
  private final Supplier<? extends Transport> master;
  private final ExecutorService thread =
      Executors.newSingleThreadExecutor(
          Thread.ofPlatform().daemon().name("agent-storage-check").factory());
  private Path created; // this node's file for the newest check; null if another node made it

  StorageProbe(NodeId node, Checkpoints checkpoints, Supplier<? extends Transport> master) {
    this.node = node;
    this.checkpoints = checkpoints;
    this.master = master;
  }

  /** Sees each order before the agent, so the master awaits the check before any new worker. */
  void ask(ToAgent message) {
    if (message instanceof ToAgent.Welcome welcome
        && welcome.job().worker().managed()
        && welcome.job().checkpoint().persists()) {
      checkpoints.of(welcome.job());
      master.get().send(PeerId.MASTER, new ToMaster.StorageUnchecked(node));
    }
  }

  /** The master checks the storage of an unmanaged command unasked, once its ranks save files. */
  void answer(ToAgent message) {
    if (message instanceof ToAgent.CheckStorage order) {
      execute(() -> master.get().send(PeerId.MASTER, check(order)));
    }
  }

  private void execute(Runnable work) {
    try {
      thread.execute(work);
    } catch (RejectedExecutionException closing) {
      LOG.debug("closing, no more checks");
    }
  }

  private ToMaster.StorageChecked check(ToAgent.CheckStorage order) {
    var place = checkpoints.storage();
    var stored = order.lists() ? checkpoints.stored().stored() : List.<ToMaster.Stored>of();
    try {
      var identity = Storages.remote(place) ? reach(place) : identity(Path.of(place), order);
      return new ToMaster.StorageChecked(node, order.check(), place, identity, stored, "");
    } catch (IOException | RuntimeException e) {
      return new ToMaster.StorageChecked(node, order.check(), place, "", stored, e.toString());
    }
  }

  /** A URI means the same on every node, but a node may lack a route or credentials. */
  private String reach(String uri) throws IOException {
    checkpoints.opened().steps();
    return uri;
  }

  private String identity(Path folder, ToAgent.CheckStorage order) throws IOException {
    var file = folder.resolve(".muster-check-" + order.check());
    if (!file.equals(created)) {
      removeCreated();
    }
    Files.createDirectories(folder);
    var own = UUID.randomUUID().toString();
    try {
      Files.writeString(file, own, StandardOpenOption.CREATE_NEW);
      created = file;
      return own;
    } catch (FileAlreadyExistsException exists) {
      // A read-only mount also reports that the file exists.
      var writeProbe = folder.resolve(".muster-check-" + own);
      Files.delete(Files.createFile(writeProbe));
      return read(file, own.length());
    }
  }

  /** The node that has created the file may not have written it yet. */
  private static String read(Path file, int length) throws IOException {
    for (int attempt = 0; attempt < READS; attempt++) {
      var identity = Files.readString(file);
      if (identity.length() == length) {
        return identity;
      }
      LockSupport.parkNanos(BETWEEN_READS_NS);
    }
    throw new IOException("another node's file stays empty: " + file);
  }

  private void removeCreated() {
    try {
      if (created != null) {
        Files.deleteIfExists(created);
      }
    } catch (IOException e) {
      LOG.debug("cannot remove the file of a storage check: file={}", created, e);
    }
    created = null;
  }

  /** Removes this node's file, unless the storage hangs. */
  @Override
  public void close() {
    execute(this::removeCreated);
    thread.shutdown();
    try {
      thread.awaitTermination(1, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
