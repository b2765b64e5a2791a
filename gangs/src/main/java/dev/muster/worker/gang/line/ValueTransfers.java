package dev.muster.worker.gang.line;

import dev.muster.state.bulk.BulkConnection;
import dev.muster.state.bulk.BulkHandler;
import dev.muster.state.bulk.BulkServer;
import dev.muster.state.bulk.BulkTransport;
import dev.muster.state.bulk.Destination;
import dev.muster.state.bulk.Offer;
import dev.muster.state.bulk.Source;
import dev.muster.state.bulk.TransferException;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.net.InetSocketAddress;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Moves large values between the program folders of different hosts, over Aeron where UDP gets
 * through and otherwise over TCP. Thread-safe.
 */
public final class ValueTransfers implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(ValueTransfers.class);
  private static final Duration STALL = Duration.ofSeconds(10);
  private static final String NAME = "[0-9]+/(work|[0-9]+-[0-9]+)";

  private final BulkTransport transport;
  private final Path root;
  private final BulkServer server;
  private final Map<String, Peer> peers = new ConcurrentHashMap<>();

  /** Serves the values in the program folders below the root. */
  public ValueTransfers(BulkTransport transport, InetSocketAddress listen, Path root)
      throws IOException {
    this.transport = transport;
    this.root = root;
    this.server = transport.serve(listen, (BulkHandler.Giving) this::offer);
  }

  /** Returns the port on which the values are served. */
  public int port() {
    return server.address().getPort();
  }

  private Offer offer(byte[] request) throws TransferException {
    var name = new String(request, StandardCharsets.UTF_8);
    if (!name.matches(NAME)) {
      throw TransferException.refused("not the name of a value");
    }
    var arena = Arena.ofShared();
    try (var file = FileChannel.open(root.resolve(name))) {
      var memory = file.map(FileChannel.MapMode.READ_ONLY, 0, file.size(), arena);
      return new Offer(new byte[0], new Mapped(memory, arena));
    } catch (IOException e) {
      arena.close();
      throw TransferException.refused("this host has no such value: name=" + name);
    }
  }

  private record Mapped(MemorySegment memory, Arena arena) implements Source {
    @Override
    public long sizeBytes() {
      return memory.byteSize();
    }

    @Override
    public MemorySegment block(long offset, int bytes) {
      return memory.asSlice(offset, bytes);
    }

    @Override
    public void close() {
      arena.close();
    }
  }

  /** Fills a file below the root from the file of the same name at this HOST:PORT. */
  public CompletableFuture<Void> fetch(String address, Path file) {
    return peers.computeIfAbsent(address, Peer::new).fetch(file);
  }

  /** Fails the transfers from a host that is lost, now and later. */
  public void lose(String address) {
    peers.computeIfAbsent(address, Peer::new).close();
  }

  /** One other host, whose transfers take turns on one connection. */
  private final class Peer {
    private final String address;
    private final Set<CompletableFuture<Void>> pending = ConcurrentHashMap.newKeySet();
    private final ExecutorService thread =
        Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("values").factory());
    private volatile BulkConnection connection; // null: there is none
    private volatile boolean isLost;
    private boolean isUdpBlocked;

    Peer(String address) {
      this.address = address;
    }

    synchronized CompletableFuture<Void> fetch(Path file) {
      if (isLost) {
        return CompletableFuture.failedFuture(loss());
      }
      var done = CompletableFuture.runAsync(() -> transfer(file), thread);
      pending.add(done);
      var _ = done.whenComplete((_, _) -> pending.remove(done));
      return done;
    }

    private IOException loss() {
      return new IOException("the host that had the value is lost: address=" + address);
    }

    private void transfer(Path path) {
      var request = root.relativize(path).toString().getBytes(StandardCharsets.UTF_8);
      try (var file = FileChannel.open(path, StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
        connected().fetch(request, (_, _) -> Destination.blocks((at, block) -> write(file, block)));
      } catch (IOException e) {
        if (e instanceof TransferException failed
            && failed.kind() != TransferException.Kind.REFUSED) {
          disconnect();
        }
        throw new CompletionException(e);
      }
    }

    private static void write(FileChannel file, MemorySegment block) throws IOException {
      for (var bytes = block.asByteBuffer(); bytes.hasRemaining(); ) {
        file.write(bytes);
      }
    }

    private BulkConnection connected() throws TransferException {
      var open = connection;
      if (open == null) {
        open = connect();
        connection = open;
        if (isLost) {
          open.close();
        }
      }
      return open;
    }

    private BulkConnection connect() throws TransferException {
      int colon = address.lastIndexOf(':');
      int port = Integer.parseInt(address.substring(colon + 1));
      var peer = new InetSocketAddress(address.substring(0, colon), port);
      if (isUdpBlocked) {
        return transport.connect(peer);
      }
      try {
        var overAeron = transport.connectAeron(peer, STALL);
        LOG.info("values travel over Aeron: peer={}", address);
        return overAeron;
      } catch (TransferException e) {
        var overTcp = transport.connect(peer);
        isUdpBlocked = true;
        LOG.warn("values travel over TCP: peer={} cause={}", address, e.getMessage());
        return overTcp;
      }
    }

    private void disconnect() {
      var open = connection;
      connection = null;
      if (open != null) {
        open.close();
      }
    }

    void close() {
      synchronized (this) {
        isLost = true;
        thread.shutdown();
      }
      pending.forEach(done -> done.completeExceptionally(loss()));
      disconnect();
    }
  }

  @Override
  public void close() {
    peers.values().forEach(Peer::close);
    server.close();
  }
}
