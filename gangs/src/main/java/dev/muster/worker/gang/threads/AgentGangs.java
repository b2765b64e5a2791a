package dev.muster.worker.gang.threads;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.frame.MalformedFrameException;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.state.bulk.BulkTransport;
import dev.muster.worker.gang.line.AgentMessage;
import dev.muster.worker.gang.line.HostConnectionMessage;
import dev.muster.worker.gang.line.SharedFolder;
import dev.muster.worker.gang.line.ValueTransfers;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.Base64;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The part of a node agent that hosts gangs for a {@link Controller}. It uses no resources of the
 * host until a controller opens a session. Thread-safe.
 */
public final class AgentGangs implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(AgentGangs.class);

  private final BulkTransport transport;
  private final InetSocketAddress reachedAt;
  private final Consumer<ToMaster> controller;
  private final BiConsumer<WorkerId, ToWorker> workers;
  private final ExecutorService thread =
      Executors.newSingleThreadExecutor(Thread.ofPlatform().daemon().name("gangs").factory());
  private SharedFolder folder; // null, like the next two fields, without a session
  private ValueTransfers transfers;
  private DeviceDispatcher dispatcher;

  private interface Task {
    void run() throws IOException, MalformedFrameException;
  }

  /** Large values are served at the address, on any port. */
  public AgentGangs(
      BulkTransport transport,
      InetSocketAddress reachedAt,
      Consumer<ToMaster> controller,
      BiConsumer<WorkerId, ToWorker> workers) {
    this.transport = transport;
    this.reachedAt = reachedAt;
    this.controller = controller;
    this.workers = workers;
  }

  /** Takes a message of the controller. */
  public void ordered(ToAgent.Gang order) {
    post(() -> {
      var message = HostConnectionMessage.CODEC.decode(order.frame());
      if (message instanceof AgentMessage.Open open) {
        open(open);
      } else if (dispatcher != null) {
        dispatcher.fromController(message);
      }
    });
  }

  /** Takes the messages of a device. */
  public void said(WorkerId device, FromWorker.Gang said) {
    post(() -> {
      for (var frame : dispatcher == null ? List.<String>of() : said.frames()) {
        var message = HostConnectionMessage.CODEC.decode(Base64.getDecoder().decode(frame));
        dispatcher.fromDevice(device, message);
      }
    });
  }

  private void post(Task task) {
    try {
      thread.execute(() -> {
        try {
          task.run();
        } catch (IOException | MalformedFrameException | RuntimeException e) {
          broken(e);
        }
      });
    } catch (RejectedExecutionException closed) {
      // The agent ends, and its controller notices that.
    }
  }

  /** A new address keeps the transfers of an earlier session apart from this one's. */
  private void open(AgentMessage.Open open) throws IOException {
    endSession();
    folder = SharedFolder.withoutHosts();
    var listen = new InetSocketAddress(reachedAt.getAddress(), 0);
    transfers = new ValueTransfers(transport, listen, folder.path());
    var address = reachedAt.getAddress().getHostAddress() + ":" + transfers.port();
    var ofSession = transfers;
    var ports =
        new DeviceDispatcher.Ports(this::send, workers, task -> later(ofSession, task), transfers);
    dispatcher = new DeviceDispatcher(open, address, folder.path(), ports);
    send(new AgentMessage.Opened(open.session(), address));
  }

  /** Runs the task that follows a transfer, unless the session has ended since. */
  private void later(ValueTransfers ofSession, Runnable task) {
    post(() -> {
      if (ofSession == transfers && dispatcher != null) {
        task.run();
      }
    });
  }

  private void send(Object message) {
    controller.accept(new ToMaster.Gang(HostConnectionMessage.CODEC.encode(message)));
  }

  private void broken(Exception e) {
    LOG.error("this host computes no more gangs until its controller starts it again", e);
    dispatcher = null;
    send(new AgentMessage.Broken(HostedPrograms.shortened(e.toString())));
  }

  /** Removes the values of all programs. */
  @Override
  public void close() {
    post(this::endSession);
    thread.close();
  }

  private void endSession() {
    dispatcher = null;
    if (transfers != null) {
      transfers.close();
      transfers = null;
    }
    try {
      if (folder != null) {
        folder.close();
      }
    } catch (IOException e) {
      LOG.warn("shared memory may be left: folder={}", folder.path(), e);
    }
    folder = null;
  }
}
