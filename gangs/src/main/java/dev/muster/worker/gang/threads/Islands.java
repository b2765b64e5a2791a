package dev.muster.worker.gang.threads;

import dev.muster.protocol.PeerId;
import dev.muster.worker.gang.GangAction;
import dev.muster.worker.gang.GangClient;
import dev.muster.worker.gang.GangMessage;
import dev.muster.worker.gang.Island;
import dev.muster.worker.gang.Program;
import dev.muster.worker.gang.ProgramId;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import org.apache.pekko.actor.typed.ActorRef;

/**
 * Islands of devices that many clients share, threads of this JVM or of {@link Hosts processes that
 * it starts}, or worker processes on the hosts of a {@link Controller}. An actor for each island
 * puts the gangs of all programs in one order, so that their collectives never wait for each other
 * in a circle. Any thread.
 *
 * {@snippet :
 * try (var islands = new Islands(Map.of("a", new Islands.Size(2, 2)))) {
 *   var program = new Program("squares", List.of(new Program.Stage("square", "a", 4)));
 *   var result = islands.client("me", 1).run(program, shard -> shard.rank() * shard.rank());
 *   System.out.println(result.join()); // {square=[0, 1, 4, 9]}
 * }
 * }
 */
public final class Islands implements AutoCloseable {
  private final Map<String, Size> sizes;
  private final Actors actors = new Actors();
  private final HostPool home;
  private final Map<PeerId, HostPool.Host> hosts = new ConcurrentHashMap<>();
  private final Map<ProgramId, CompletableFuture<Map<String, List<Object>>>> running =
      new ConcurrentHashMap<>();
  private volatile boolean closed;

  /**
   * Size of an island.
   *
   * @param devices devices per host
   */
  public record Size(int hosts, int devices) {
    /** Checks both numbers. */
    public Size {
      if (hosts < 1 || devices < 1) {
        throw new IllegalArgumentException(
            "an island has a device at least: hosts=" + hosts + " devices=" + devices);
      }
    }
  }

  /**
   * Starts islands whose devices are threads of this JVM.
   *
   * @param sizes the size of each island, by name
   */
  public Islands(Map<String, Size> sizes) {
    this(sizes, Hosts.THREADS);
  }

  /**
   * Starts islands; returns when all of their hosts can compute.
   *
   * @param sizes the size of each island, by name
   * @throws IllegalStateException a process did not start
   */
  public Islands(Map<String, Size> sizes, Hosts hosts) {
    this(sizes, hosts == Hosts.THREADS ? ThreadHostPool::new : _ -> new ProcessHostPool());
  }

  /**
   * Starts islands whose hosts are node agents; returns when enough of them have joined. An agent
   * takes the place of a host that has no more devices than it has slots. If its {@code --domains}
   * name an island, it takes a place there.
   *
   * @param sizes the size of each island, by name
   * @param controller is closed with the islands
   * @throws IllegalStateException the devices of an agent do not start
   */
  public Islands(Map<String, Size> sizes, Controller controller) {
    this(sizes, _ -> controller.pool());
  }

  private Islands(Map<String, Size> sizes, Function<Actors, HostPool> pool) {
    this.sizes = Map.copyOf(sizes);
    try {
      this.home = pool.apply(actors);
    } catch (RuntimeException e) {
      actors.close();
      throw e;
    }
    try {
      sizes.forEach(this::startIsland);
      home.ready();
    } catch (RuntimeException | Error e) {
      close();
      throw e;
    }
  }

  private void startIsland(String name, Size size) {
    ActorRef<GangMessage.ToIsland> island =
        actors.spawn(new Island(name, size.hosts(), size.devices()), action -> {}, this::broken);
    actors.connect(
        GangMessage.island(name), message -> island.tell((GangMessage.ToIsland) message));
    for (int number = 0; number < size.hosts(); number++) {
      var id = GangMessage.host(name, number);
      var host = home.start(new HostPool.Place(name, number, size.devices(), island::tell));
      hosts.put(id, host);
      actors.connect(id, message -> host.tell((GangMessage.ToHost) message));
    }
  }

  /** Fails all running programs: without a scheduler their clients would wait forever. */
  private void broken(Throwable error) {
    loseAll("the scheduler broke: " + error);
  }

  private void loseAll(String why) {
    running.keySet().forEach(program -> end(program, why));
  }

  private void end(ProgramId id, String why) {
    var result = running.remove(id);
    if (result != null) {
      home.lose(id, why);
      result.completeExceptionally(new ProgramLostException(why));
    }
  }

  /**
   * Creates a client, which submits programs.
   *
   * @param name a name that no other client has
   * @param share the client's share of the time of all devices: a client with 2 gets twice as much
   *     as one with 1, while both want more than there is
   */
  public synchronized Client client(String name, int share) {
    var id = GangMessage.client(name);
    if (share < 1 || actors.knows(id)) {
      throw new IllegalArgumentException(
          "expected a new name and a share of at least 1: name=" + name + " share=" + share);
    }
    checkOpen();
    return new Client(id, share);
  }

  /** Ends a host and its devices for good, as if its machine had died. */
  public void lose(String island, int host) {
    var its = hosts.get(GangMessage.host(island, host));
    if (its == null) {
      throw new IllegalArgumentException("no such host: island=" + island + " host=" + host);
    }
    its.stop();
  }

  /** Ends all actors and devices; programs that run are lost. */
  @Override
  public synchronized void close() {
    closed = true;
    actors.close();
    home.close();
    loseAll("the islands were closed");
  }

  private void checkOpen() {
    if (closed) {
      throw new IllegalStateException("the islands are closed");
    }
  }

  /** Has programs computed. Its programs begin in the order in which they were given. */
  public final class Client {
    private final PeerId id;
    private final ActorRef<GangMessage.ToClient> actor;
    private long programs;

    private Client(PeerId id, int share) {
      this.id = id;
      this.actor = actors.spawn(new GangClient(id, share), this::over, Islands.this::broken);
      actors.connect(id, message -> actor.tell((GangMessage.ToClient) message));
    }

    /**
     * Has a program computed; returns at once.
     *
     * @param work computes all of its stages
     * @return what the stages computed that no other gets anything from, by name and rank; ends
     *     with a {@link ProgramLostException} when a stage fails or its host is lost
     * @throws IllegalArgumentException no island has that name, or it is too small; or the work
     *     cannot travel to the {@link Hosts#PROCESSES processes} of the hosts
     */
    public synchronized CompletableFuture<Map<String, List<Object>>> run(
        Program program, StageWork work) {
      program.stages().forEach(Islands.this::check);
      var number = new ProgramId(id, ++programs);
      home.begin(number, program, work);
      var result = new CompletableFuture<Map<String, List<Object>>>();
      running.put(number, result);
      checkOpen();
      actor.tell(new GangMessage.Run(number.number(), program));
      return result;
    }

    private void over(GangAction action) {
      if (action instanceof GangAction.Over(long number, var failure)) {
        var program = new ProgramId(id, number);
        failure.ifPresentOrElse(why -> end(program, why), () -> finish(program));
      }
    }
  }

  private void finish(ProgramId id) {
    var result = running.remove(id);
    if (result != null) {
      home.finish(id, result);
    }
  }

  private void check(Program.Stage stage) {
    var size = sizes.get(stage.island());
    if (size == null || size.hosts() * size.devices() < stage.devices()) {
      throw new IllegalArgumentException(
          "no island has room for a stage: stage=%s island=%s devices=%d islands=%s"
              .formatted(stage.name(), stage.island(), stage.devices(), sizes));
    }
  }
}
