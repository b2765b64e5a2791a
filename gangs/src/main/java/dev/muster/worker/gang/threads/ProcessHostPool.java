package dev.muster.worker.gang.threads;

import dev.muster.protocol.wire.Secret;
import dev.muster.worker.gang.Program;
import dev.muster.worker.gang.ProgramId;
import dev.muster.worker.gang.line.HostConnection;
import dev.muster.worker.gang.line.HostConnectionMessage;
import dev.muster.worker.gang.line.SharedFolder;
import dev.muster.worker.gang.line.Values;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.channels.SocketChannel;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicLong;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Hosts that are processes of this machine, started by this one. */
final class ProcessHostPool implements HostPool {
  private static final Logger LOG = LoggerFactory.getLogger(ProcessHostPool.class);

  private final Secret secret = Secret.random();
  private final Values values = new Values(StageWork.class);
  private final SharedFolder folder;
  private final List<HostProcess> hosts = new CopyOnWriteArrayList<>();
  private final Map<ProgramId, RemoteProgram> programs = new ConcurrentHashMap<>();
  private final AtomicLong begun = new AtomicLong();

  ProcessHostPool() {
    try {
      folder = new SharedFolder();
    } catch (IOException e) {
      throw new UncheckedIOException("cannot share memory with processes: " + e.getMessage(), e);
    }
    Thread.ofPlatform().daemon().name("gang-hosts").start(this::accept);
  }

  private void accept() {
    try {
      while (true) {
        var channel = folder.accept();
        Thread.ofPlatform().daemon().name("gang-host").start(() -> serve(channel));
      }
    } catch (IOException closed) {
      LOG.debug("no more hosts: folder={}", folder.path());
    }
  }

  private void serve(SocketChannel channel) {
    try {
      var line = HostConnection.accept(channel, secret);
      if (line.receive().orElse(null) instanceof HostConnectionMessage.Hello(int host)) {
        started(host).serve(line);
      } else {
        line.close();
      }
    } catch (IOException e) {
      LOG.debug("not a host: reason={}", e.getMessage());
    }
  }

  @Override
  public synchronized Host start(Place place) {
    try {
      var process = HostMain.start(folder.door(), secret, hosts.size(), place);
      var host = new HostProcess(place, process, programs::get);
      hosts.add(host);
      return host;
    } catch (IOException e) {
      throw new IllegalStateException("cannot start a process for host " + place, e);
    }
  }

  /** A process may connect before its start has returned. */
  private synchronized HostProcess started(int host) {
    return hosts.get(host);
  }

  @Override
  public void ready() {
    try {
      hosts.forEach(host -> host.connected().join());
    } catch (CompletionException e) {
      throw e.getCause() instanceof IllegalStateException ended ? ended : e;
    }
  }

  @Override
  public void begin(ProgramId id, Program program, StageWork work) {
    var its = folder.path().resolve(Long.toString(begun.incrementAndGet()));
    programs.put(id, RemoteProgram.of(id, program, work, values, its));
  }

  /** Reading may take long: not on the thread of an actor. */
  @Override
  public void finish(ProgramId id, CompletableFuture<Map<String, List<Object>>> result) {
    var program = over(id);
    Thread.startVirtualThread(() -> {
      try {
        result.complete(program.last(values));
      } catch (IOException | RuntimeException | Error e) {
        result.completeExceptionally(
            new ProgramLostException("cannot read its result: " + e.getMessage()));
      } finally {
        program.uses().leave();
      }
    });
  }

  @Override
  public void lose(ProgramId id, String why) {
    over(id).uses().leave();
  }

  private RemoteProgram over(ProgramId id) {
    var program = programs.remove(id);
    hosts.forEach(host -> host.over(id));
    return program;
  }

  @Override
  public void close() {
    hosts.forEach(HostProcess::stop);
    hosts.forEach(HostProcess::await);
    try {
      folder.close();
    } catch (IOException e) {
      LOG.warn("shared memory may be left: folder={}", folder.path(), e);
    }
  }
}
