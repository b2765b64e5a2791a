package dev.muster.state.transfer;

import com.typesafe.config.ConfigFactory;
import dev.muster.worker.actor.LocalActors;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import org.apache.pekko.actor.typed.ActorSystem;
import org.slf4j.LoggerFactory;

/**
 * The actor system on which the transfers of this process run. It is not the agent's actor system,
 * which leaves out streams in order to start quickly, and which a worker does not have.
 */
final class StreamRuntime {
  private static volatile CompletableFuture<ActorSystem<Void>> system; // null before it is needed

  private StreamRuntime() {}

  /** Starts the system in the background, once. */
  static synchronized CompletableFuture<ActorSystem<Void>> start() {
    if (system == null) {
      var thread = Thread.ofPlatform().daemon().name("transfer-start");
      system = CompletableFuture.supplyAsync(StreamRuntime::create, thread::start);
    }
    return system;
  }

  static boolean isReady() {
    return system != null && system.state() == Future.State.SUCCESS;
  }

  private static ActorSystem<Void> create() {
    try {
      var settings =
          ConfigFactory.parseString("pekko { daemonic = on, loglevel = WARNING }")
              .withFallback(ConfigFactory.parseResources(Transfer.class, "/muster-agent.conf"));
      var started = LocalActors.start("transfers", settings);
      new TransferStream(Runnable::run, 1).warmUp(started);
      return started;
    } catch (RuntimeException | LinkageError e) {
      LoggerFactory.getLogger(StreamRuntime.class)
          .warn("cannot start Pekko Streams, so checkpoints move one block at a time", e);
      throw e;
    }
  }
}
