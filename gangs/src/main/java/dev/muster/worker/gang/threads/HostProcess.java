package dev.muster.worker.gang.threads;

import dev.muster.worker.gang.GangMessage;
import dev.muster.worker.gang.GangMessage.ToHost;
import dev.muster.worker.gang.ProgramId;
import dev.muster.worker.gang.line.HostConnection;
import dev.muster.worker.gang.line.HostConnectionMessage;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A host that is a process, seen from its island. It is lost when its connection ends. Any thread.
 */
final class HostProcess implements HostPool.Host {
  private static final Logger LOG = LoggerFactory.getLogger(HostProcess.class);

  private final HostPool.Place place;
  private final Process process;
  private final Function<ProgramId, RemoteProgram> programs; // that run; null for others
  private final ProgramFeed feed;
  private final CompletableFuture<HostConnection> line = new CompletableFuture<>();
  private volatile boolean stopped;

  HostProcess(HostPool.Place place, Process process, Function<ProgramId, RemoteProgram> programs) {
    this.place = place;
    this.process = process;
    this.programs = programs;
    this.feed = new ProgramFeed(message -> line.join().send(message), programs);
    process.onExit().thenAccept(this::ended);
  }

  private void ended(Process its) {
    line.completeExceptionally(
        new IllegalStateException(
            ("a host's process ended before it could compute: host=%s pid=%d exit=%d;"
                    + " see its output for the cause")
                .formatted(place, its.pid(), its.exitValue())));
  }

  /** Ends when it can compute, or cannot. */
  CompletableFuture<HostConnection> connected() {
    return line;
  }

  /** Reads until the process is gone. */
  void serve(HostConnection its) {
    var reason = "its connection ended";
    line.complete(its);
    try (its) {
      for (var next = its.receive(); next.isPresent(); next = its.receive()) {
        heard(next.get());
      }
    } catch (IOException | RuntimeException e) {
      reason = e.toString();
    }
    process.destroyForcibly(); // what is lost must not compute on
    feed.forgetAll();
    if (!stopped) {
      LOG.warn("a host is lost: host={} pid={} reason={}", place, process.pid(), reason);
    }
    place.lost();
  }

  private void heard(Object message) {
    switch (message) {
      case HostConnectionMessage.Output(var id, int stage, int rank, var value) -> {
        var program = programs.apply(id);
        if (program != null) {
          program.results().put(stage, rank, value);
        }
      }
      case HostConnectionMessage.Left(var id) -> feed.left(id);
      case GangMessage.ToIsland its -> place.island().accept(its);
      default -> throw new IllegalStateException("not for an island: " + message);
    }
  }

  @Override
  public void tell(ToHost message) {
    feed.tell(message);
  }

  /** A program does not run any more. */
  void over(ProgramId id) {
    feed.over(id);
  }

  @Override
  public void stop() {
    stopped = true;
    process.destroyForcibly();
  }

  /** Returns when the process is gone. */
  void await() {
    process.onExit().join();
  }
}
