package dev.muster.worker.gang.threads;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.frame.MalformedFrameException;
import dev.muster.state.bulk.BulkTransport;
import dev.muster.worker.gang.GangMessage;
import dev.muster.worker.gang.HostRoster;
import dev.muster.worker.gang.Program;
import dev.muster.worker.gang.ProgramId;
import dev.muster.worker.gang.line.AgentMessage;
import dev.muster.worker.gang.line.HostConnectionMessage;
import dev.muster.worker.gang.line.SharedFolder;
import dev.muster.worker.gang.line.ValueTransfers;
import dev.muster.worker.gang.line.Values;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Hosts that are node agents, as their controller sees them. All work on the hosts runs on one
 * thread, so the link's thread and the islands' threads never wait for each other.
 */
final class AgentHostPool implements HostPool {
  private static final Logger LOG = LoggerFactory.getLogger(AgentHostPool.class);

  private final Values values = new Values(StageWork.class);
  private final SharedFolder folder = SharedFolder.withoutHosts();
  private final ValueTransfers transfers;
  private final String address;
  private final BiConsumer<NodeId, Object> links;
  private final Consumer<HostRoster.Event> roster;
  private final Runnable closeController;
  private final ExecutorService thread =
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("gang-hosts").factory());
  private final Map<HostRoster.Place, AgentHost> hosts = new ConcurrentHashMap<>();
  private final Map<NodeId, AgentHost> byNode = new ConcurrentHashMap<>();
  private final Map<ProgramId, SpreadProgram> programs = new ConcurrentHashMap<>();
  private final AtomicLong numbers = new AtomicLong();

  AgentHostPool(
      BulkTransport transport,
      InetAddress ownAddress,
      BiConsumer<NodeId, Object> links,
      Consumer<HostRoster.Event> roster,
      Runnable closeController)
      throws IOException {
    this.transfers =
        new ValueTransfers(transport, new InetSocketAddress(ownAddress, 0), folder.path());
    this.address = ownAddress.getHostAddress() + ":" + transfers.port();
    this.links = links;
    this.roster = roster;
    this.closeController = closeController;
  }

  private void post(Runnable task) {
    try {
      thread.execute(task);
    } catch (RejectedExecutionException closed) {
      // The islands end all programs when they close.
    }
  }

  @Override
  public Host start(Place place) {
    var wanted = new HostRoster.Place(place.name(), place.number(), place.devices());
    var host = new AgentHost(place, programs::get);
    hosts.put(wanted, host);
    place.lost(); // until an agent has taken the place
    roster.accept(new HostRoster.Wanted(wanted));
    return new Host() {
      @Override
      public void tell(GangMessage.ToHost message) {
        post(() -> host.tell(message));
      }

      @Override
      public void stop() {
        roster.accept(new HostRoster.Retired(wanted));
      }
    };
  }

  @Override
  public void ready() {
    try {
      hosts.values().forEach(host -> host.firstAdmitted().join());
    } catch (CompletionException e) {
      throw e.getCause() instanceof IllegalStateException failed ? failed : e;
    }
  }

  /** Performs an action of the roster. */
  void perform(Effects.Action action) {
    post(() -> {
      switch (action) {
        case HostRoster.Up up -> {
          var host = hosts.get(up.place());
          byNode.put(up.node(), host);
          host.open(up, numbers.incrementAndGet(), address, sent -> links.accept(up.node(), sent));
        }
        case HostRoster.Down down -> {
          byNode.remove(down.node());
          down(hosts.get(down.place()), down.node() + ": " + down.reason());
        }
        case HostRoster.Unfit(var node, var reason) -> {
          var text =
              "the devices of node %s do not start: %s; see its logs".formatted(node, reason);
          LOG.warn("{}", text);
          failStart(text);
        }
        default -> throw new IllegalArgumentException("not for the hosts: " + action);
      }
    });
  }

  private void failStart(String why) {
    var failure = new IllegalStateException(why);
    hosts.values().forEach(host -> host.firstAdmitted().completeExceptionally(failure));
  }

  private void down(AgentHost host, String reason) {
    host.lose(reason)
        .ifPresent(lost -> {
          transfers.lose(lost);
          byNode.values().forEach(other -> other.send(new AgentMessage.PeerLost(lost)));
        });
  }

  void loseAll(String why) {
    failStart(why);
    post(() -> hosts.values().forEach(host -> down(host, why)));
  }

  void heard(NodeId node, byte[] frame) {
    post(() -> {
      try {
        var message = HostConnectionMessage.CODEC.decode(frame);
        if (message instanceof AgentMessage.Broken(var why)) {
          roster.accept(new HostRoster.Lost(node, why));
        } else if (byNode.containsKey(node)) {
          byNode.get(node).heard(message);
        }
      } catch (MalformedFrameException | RuntimeException e) {
        roster.accept(new HostRoster.Lost(node, "its message cannot be used: " + e));
      }
    });
  }

  @Override
  public void begin(ProgramId id, Program program, StageWork work) {
    var programFolder = folder.path().resolve(Long.toString(numbers.incrementAndGet()));
    programs.put(
        id,
        new SpreadProgram(id, program, RemoteProgram.of(id, program, work, values, programFolder)));
  }

  /** The hosts keep the program's values until the last ones have arrived here. */
  @Override
  public void finish(ProgramId id, CompletableFuture<Map<String, List<Object>>> result) {
    var program = programs.get(id);
    Thread.startVirtualThread(() -> {
      try {
        program.fetchLast(transfers).join();
        result.complete(program.remote().last(values));
      } catch (IOException | RuntimeException | Error e) {
        var cause = e instanceof CompletionException ? e.getCause() : e;
        result.completeExceptionally(
            new ProgramLostException("cannot read its result: " + cause.getMessage()));
      } finally {
        lose(id, "");
      }
    });
  }

  @Override
  public void lose(ProgramId id, String why) {
    post(() -> {
      var program = programs.remove(id);
      byNode.values().forEach(host -> host.over(id));
      program.remote().uses().leave();
    });
  }

  @Override
  public void close() {
    hosts.values().forEach(AgentHost::expectLoss);
    closeController.run();
  }

  /** The controller has ended its links. */
  void release() {
    failStart("the controller was closed before all hosts had joined");
    thread.close();
    transfers.close();
    try {
      folder.close();
    } catch (IOException e) {
      LOG.warn("shared memory may be left: folder={}", folder.path(), e);
    }
  }
}
