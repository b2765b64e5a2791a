package dev.muster.master.wiring;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import dev.muster.master.journal.EntryCodec;
import dev.muster.master.journal.JournalFile;
import dev.muster.worker.actor.JvmFlags;
import dev.muster.worker.actor.LocalActors;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.CompletionStage;
import java.util.function.Consumer;
import java.util.function.Function;
import org.apache.pekko.Done;
import org.apache.pekko.actor.typed.ActorSystem;
import org.apache.pekko.actor.typed.Props;
import org.apache.pekko.actor.typed.javadsl.Behaviors;
import org.apache.pekko.cluster.typed.Cluster;
import org.apache.pekko.cluster.typed.ClusterSingleton;
import org.apache.pekko.cluster.typed.Join;
import org.apache.pekko.cluster.typed.SingletonActor;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A one-node Pekko Cluster with the master as its singleton and the journal on an H2 file. The only
 * place that knows Cluster and JDBC. A run that no other host can join does without the cluster,
 * which would be a third of its start. Slow parts start side by side: the database on a thread of
 * its own while the actor system comes up.
 *
 * @param <E> events of the core that the master hosts
 */
final class ClusterWiring<E> {
  private static final Logger LOG = LoggerFactory.getLogger(ClusterWiring.class);

  private final ActorSystem<Void> system;
  private final Inbox<E> inbox;
  private final CompletableFuture<Connection> database;

  private ClusterWiring(
      ActorSystem<Void> system, Inbox<E> inbox, CompletableFuture<Connection> database) {
    this.system = system;
    this.inbox = inbox;
    this.database = database;
  }

  /**
   * Only the actor system: up after some hundred ms, ready to bind sockets; the master starts with
   * {@link #host}.
   */
  static <E> ClusterWiring<E> start(Path journalFolder) {
    return start(
        journalFolder,
        journal ->
            ActorSystem.create(
                Behaviors.empty(),
                "muster",
                journal
                    .withFallback(ConfigFactory.parseResources("muster-master.conf"))
                    .withFallback(ConfigFactory.load())
                    .resolve()));
  }

  private static <E> ClusterWiring<E> start(
      Path journalFolder, Function<Config, ActorSystem<Void>> actors) {
    JvmFlags.require();
    var file = new JournalFile(journalFolder);
    var database =
        CompletableFuture.supplyAsync(
            () -> open(file), thread -> new Thread(thread, "database").start());
    return new ClusterWiring<>(actors.apply(file.config()), new Inbox<>(), database);
  }

  /** The same without a cluster. */
  static <E> ClusterWiring<E> startLocal(Path journalFolder) {
    return start(
        journalFolder,
        journal ->
            LocalActors.start(
                "muster",
                journal
                    .withFallback(ConfigFactory.parseResources("muster-journal.conf"))
                    .withFallback(ConfigFactory.parseResources("muster-agent.conf"))));
  }

  /**
   * Starts the master, in a cluster of its own unless this wiring is local.
   *
   * @param reading makes the hosted core's shell and first events of the journal
   * @param fatal told of what the master cannot survive; end the process
   */
  void host(EntryCodec codec, JournalReader<E> reading, Consumer<Throwable> fatal) {
    boolean clustered = system.address().hasGlobalScope();
    if (clustered) {
      var cluster = Cluster.get(system);
      cluster.manager().tell(Join.create(cluster.selfMember().address()));
    }
    database.whenComplete((connection, failure) -> {
      if (failure != null) {
        fatal.accept(failure.getCause() == null ? failure : failure.getCause());
      } else {
        var master = MasterActor.of(codec, reading, inbox, this::removeBefore, fatal);
        if (clustered) {
          ClusterSingleton.get(system).init(SingletonActor.of(master, "master"));
        } else {
          system.systemActorOf(master, "master", Props.empty());
        }
      }
    });
  }

  /** In the background: it takes seconds, and the journal is as good with what is needless. */
  private void removeBefore(long number) {
    database.thenAcceptAsync(
        open -> {
          try {
            JournalFile.removeBefore(open, number);
          } catch (SQLException left) { // until the next balance
            if (!system.getWhenTerminated().toCompletableFuture().isDone()) {
              LOG.warn("old entries stay in the journal: reason={}", left.getMessage());
            }
          }
        },
        work -> new Thread(work, "journal-balance").start());
  }

  /** Hands an event to the hosted core; kept until it has started. Any thread. */
  void tell(E event) {
    inbox.tell(event);
  }

  /**
   * From now on events are dropped: the hosted core is at its end, and that its links close is no
   * news.
   */
  void mute() {
    inbox.close();
  }

  /** For what else runs in this process, for example the link server. */
  ActorSystem<Void> system() {
    return system;
  }

  /** Ends the actor system, then closes the journal's file. */
  CompletionStage<Done> stop() {
    system.terminate();
    return system
        .getWhenTerminated()
        .thenCombine(database.handle((open, failure) -> open), ClusterWiring::close);
  }

  private static Done close(Done done, Connection database) {
    try {
      if (database != null) {
        database.close();
      }
      return done;
    } catch (SQLException e) {
      throw new CompletionException(e);
    }
  }

  private static Connection open(JournalFile file) {
    try {
      return file.open();
    } catch (SQLException e) {
      throw new CompletionException(e);
    }
  }
}
