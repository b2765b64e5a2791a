package dev.muster.worker.gang.threads;

import dev.muster.collectives.hosts.Endpoint;
import dev.muster.protocol.frame.Frames;
import dev.muster.protocol.frame.MalformedFrameException;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.LocalCodec;
import dev.muster.protocol.local.LocalMessage;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.tls.IdentityFile;
import dev.muster.protocol.tls.Tls;
import dev.muster.worker.gang.GangAction;
import dev.muster.worker.gang.GangMessage;
import dev.muster.worker.gang.ProgramId;
import dev.muster.worker.gang.line.AgentMessage;
import dev.muster.worker.gang.line.HostConnectionMessage;
import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.SocketChannel;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;

/** The worker process of one device, which an agent starts for a {@link Controller}. */
public final class DeviceMain {
  private final SocketChannel socket;
  private final DataInputStream in;
  private final LocalCodec codec = new LocalCodec();
  private final HostedPrograms programs = new HostedPrograms(this::tell);
  private final HostThreads device =
      new HostThreads("device", 1, programs::computation, this::tell);
  private final Map<ProgramId, GroupsAcrossHosts> groups = new HashMap<>();
  private final List<String> unsent = new ArrayList<>();
  private Endpoint endpoint;

  private DeviceMain(SocketChannel socket) {
    this.socket = socket;
    this.in = new DataInputStream(new BufferedInputStream(Channels.newInputStream(socket)));
  }

  /** Exits when its agent stops it or is gone, whatever the device is computing. */
  public static void main(String[] arguments) {
    Thread.setDefaultUncaughtExceptionHandler((_, e) -> HostMain.uncaught(e));
    int exitCode = 0;
    try {
      var path = System.getenv("MUSTER_SOCKET");
      new DeviceMain(SocketChannel.open(UnixDomainSocketAddress.of(path))).serve();
    } catch (EOFException agentIsGone) {
      exitCode = 75;
    } catch (IOException | MalformedFrameException | RuntimeException | Error e) {
      e.printStackTrace();
      exitCode = 1;
    }
    Runtime.getRuntime().halt(exitCode);
  }

  private void serve() throws IOException, MalformedFrameException {
    var worker = System.getenv("MUSTER_WORKER");
    long pid = ProcessHandle.current().pid();
    send(new FromWorker.Hello(LocalMessage.VERSION, worker, System.getenv("MUSTER_TOKEN"), pid, 0));
    var welcome = (ToWorker.Welcome) receive();
    var identity = welcome.identity();
    endpoint =
        new Endpoint(
            new InetSocketAddress(InetAddress.getByName(welcome.listen()), 0),
            welcome.run(),
            HexFormat.of().parseHex(welcome.ranksKey()),
            identity == null ? null : Tls.member(new IdentityFile(Path.of(identity))));
    var address = welcome.listen() + ":" + endpoint.address().getPort();
    send(new FromWorker.Ready("programs", FromWorker.Ready.REPLICATED, address, null));
    while (receive() instanceof ToWorker.Gang(var frames)) {
      for (var frame : frames) {
        on(HostConnectionMessage.CODEC.decode(Base64.getDecoder().decode(frame)));
      }
    }
  }

  private void on(Object message) {
    switch (message) {
      case HostConnectionMessage.Begin begin -> {
        var folder = Path.of(begin.folder());
        var its = new GroupsAcrossHosts(folder, endpoint, this::tell);
        groups.put(begin.program(), its);
        programs.begin(begin, folder, its);
      }
      case HostConnectionMessage.Inputs inputs -> programs.came(inputs);
      case HostConnectionMessage.Over(var id) -> {
        groups.remove(id);
        programs.over(id);
      }
      case AgentMessage.Compute(var order) -> device.perform(new GangAction.Start(order, 0));
      case AgentMessage.Cancel(var order) -> device.perform(new GangAction.Cancel(order));
      case AgentMessage.Located located -> groups.get(located.program()).located(located);
      default -> throw new IllegalStateException("not for a device: " + message);
    }
  }

  /** An output travels with the end of its computation, which follows it at once. */
  private synchronized void tell(Object message) {
    var sent =
        message instanceof GangMessage.Failed(long order, var why)
            ? new GangMessage.Failed(order, HostedPrograms.shortened(why))
            : message;
    unsent.add(Base64.getEncoder().encodeToString(HostConnectionMessage.CODEC.encode(sent)));
    if (!(message instanceof HostConnectionMessage.Output)) {
      send(new FromWorker.Gang(List.copyOf(unsent)));
      unsent.clear();
    }
  }

  private synchronized void send(FromWorker message) {
    var frame = ByteBuffer.wrap(Frames.encode(codec.encode(message), LocalMessage.MAX_FRAME_BYTES));
    try {
      while (frame.hasRemaining()) {
        socket.write(frame);
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private ToWorker receive() throws IOException, MalformedFrameException {
    return codec.decodeToWorker(in.readNBytes(in.readInt()));
  }
}
