package dev.muster.master.wiring;

import dev.muster.worker.link.LinkServer;
import dev.muster.worker.link.OwnAddress;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.function.Function;

/** Opens the port at which agents and other masters reach a master. */
final class MasterPort {
  private MasterPort() {}

  /**
   * Binds the port of the run's former master if it is free, because agents look there first.
   * Otherwise it binds any port, which the agents of this host read from {@code master.json}.
   *
   * @param listen if its port is neither 0 nor the former port, only that port is tried
   * @param former the former master's port; 0 to bind exactly {@code listen}
   */
  static LinkServer bind(
      InetSocketAddress listen,
      int former,
      Function<InetSocketAddress, CompletionStage<LinkServer>> server)
      throws IOException {
    if (former == 0 || listen.getPort() != 0 && listen.getPort() != former) {
      return bind(listen, server);
    }
    try {
      return bind(new InetSocketAddress(listen.getAddress(), former), server);
    } catch (IOException taken) {
      return bind(new InetSocketAddress(listen.getAddress(), 0), server);
    }
  }

  private static LinkServer bind(
      InetSocketAddress listen, Function<InetSocketAddress, CompletionStage<LinkServer>> server)
      throws IOException {
    try {
      return server.apply(listen).toCompletableFuture().join();
    } catch (CompletionException e) {
      throw new IOException(
          "cannot listen: address=%s reason=%s; is the port in use?"
              .formatted(
                  OwnAddress.text(listen.getHostString(), listen.getPort()),
                  e.getCause().getMessage()),
          e.getCause());
    }
  }

  /** Returns the host name or address under which others reach this socket address. */
  static String host(InetSocketAddress listen) {
    return listen.getAddress().isAnyLocalAddress()
        ? OwnAddress.ofAll(listen.getAddress(), listen.getPort()).getHostAddress()
        : listen.getHostString();
  }
}
