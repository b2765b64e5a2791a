package dev.muster.worker.gang.threads;

import dev.muster.collectives.local.LocalGroups;
import dev.muster.worker.gang.GangHost;
import dev.muster.worker.gang.GangMessage;
import dev.muster.worker.gang.GangMessage.ToHost;
import dev.muster.worker.gang.Program;
import dev.muster.worker.gang.ProgramId;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.pekko.actor.typed.ActorRef;

/** Hosts of this JVM: an actor and a few threads each. */
final class ThreadHostPool implements HostPool {
  private final Actors actors;
  private final Map<ProgramId, Running> programs = new ConcurrentHashMap<>();
  private final List<HostThreads> threads = new ArrayList<>();

  private record Running(Computation computation, Results results) {}

  ThreadHostPool(Actors actors) {
    this.actors = actors;
  }

  @Override
  public Host start(Place place) {
    var core = new CompletableFuture<ActorRef<ToHost>>();
    var its =
        new HostThreads(
            place.toString(),
            place.devices(),
            this::computation,
            message -> core.join().tell(message));
    threads.add(its);
    var island = GangMessage.island(place.name());
    ActorRef<ToHost> actor =
        actors.spawn(
            new GangHost(island, place.number(), place.devices()),
            its::perform,
            broken -> {}); // is watched
    core.complete(actor);
    actors.whenEnded(
        actor,
        () -> {
          its.close();
          place.lost();
        });
    return new Host() {
      @Override
      public void tell(ToHost message) {
        actor.tell(message);
      }

      @Override
      public void stop() {
        actors.stop(actor);
      }
    };
  }

  private Computation computation(ProgramId id) {
    var program = programs.get(id);
    return program == null ? null : program.computation();
  }

  @Override
  public void begin(ProgramId id, Program program, StageWork work) {
    var results = new Results(program);
    var groups = new StageGroups.OnOneMachine(program, new LocalGroups(), Path.of("gangs"));
    var uses = new ReferenceCount(() -> {});
    var computation = new Computation(program, work, groups, results, uses);
    programs.put(id, new Running(computation, results));
  }

  @Override
  public void finish(ProgramId id, CompletableFuture<Map<String, List<Object>>> result) {
    result.complete(programs.remove(id).results().last());
  }

  @Override
  public void lose(ProgramId id, String why) {
    programs.remove(id).computation().cancel(why);
  }

  @Override
  public void close() {
    threads.forEach(HostThreads::close);
  }
}
