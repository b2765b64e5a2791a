package dev.muster.benchmarks.gangs;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.worker.gang.Program;
import dev.muster.worker.gang.threads.Hosts;
import dev.muster.worker.gang.threads.Islands;
import dev.muster.worker.gang.threads.StageWork;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;

/** Programs of one stage on all devices of an island, which do next to nothing. */
public final class Dispatch implements AutoCloseable {
  static final String ISLAND = "island";

  private final Program program;
  private final Islands islands;
  private final Islands.Client client;

  /** Starts the island. */
  public Dispatch(Hosts where, int hosts, int devices) {
    this(new Islands(Map.of(ISLAND, new Islands.Size(hosts, devices)), where), hosts * devices);
  }

  /** Takes over islands of which one is {@link #ISLAND}, with so many devices. */
  Dispatch(Islands islands, int devices) {
    this.islands = islands;
    program = new Program("dispatch", List.of(new Program.Stage("stage", ISLAND, devices)));
    client = islands.client("client", 1);
  }

  /**
   * Times of one round.
   *
   * @param startNs sorted: from asking until all devices have started, one program after the other
   * @param alone programs a second, given all at once
   * @param meeting the same when the devices form a group and wait for each other
   */
  public record Figures(long[] startNs, double alone, double meeting) {
    @Override
    public String toString() {
      return format(
          "%8.2f ms %8.2f ms %10.0f %10.0f",
          startNs[startNs.length / 2] / 1e6,
          startNs[startNs.length * 99 / 100] / 1e6,
          alone,
          meeting);
    }
  }

  /** One round of so many programs of each kind. */
  public Figures measure(int programs) {
    return measure(programs, programs);
  }

  /** The same with fewer programs that form a group. */
  Figures measure(int programs, int meeting) {
    var startNs = new long[programs];
    for (int i = 0; i < programs; i++) {
      long askedNs = System.nanoTime(); // processes of one machine read the same clock
      var started = client.run(program, shard -> System.nanoTime()).join().get("stage");
      startNs[i] = started.stream().mapToLong(ns -> (Long) ns - askedNs).max().orElseThrow();
    }
    Arrays.sort(startNs);
    return new Figures(
        startNs,
        perSecond(programs, shard -> null),
        perSecond(
            meeting,
            shard -> {
              shard.group().barrier();
              return null;
            }));
  }

  private double perSecond(int programs, StageWork work) {
    long startNs = System.nanoTime();
    var results = new ArrayList<CompletableFuture<?>>();
    for (int i = 0; i < programs; i++) {
      results.add(client.run(program, work));
    }
    results.forEach(CompletableFuture::join);
    return programs * 1e9 / (System.nanoTime() - startNs);
  }

  @Override
  public void close() {
    islands.close();
  }
}
