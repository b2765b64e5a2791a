package dev.muster.benchmarks.torchrun;

import dev.muster.protocol.Median;
import dev.muster.protocol.run.Recovery;
import dev.muster.protocol.run.Result;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.function.Consumer;

/**
 * Runs of {@code meshes.py}: a model on four ranks that are laid out in a mesh, of which one after
 * the other is killed.
 */
public final class MeshScript {
  /** The layout that others are compared with: each rank has a whole copy. */
  public static final String DDP = "ddp";

  private static final int RANKS = 4;

  /** Long enough to have several kills between two snapshots. */
  private static final double PAUSE_SECONDS = 0.01;

  /** More than it takes to see that a run has recovered: it may not end before. */
  private static final int STEPS_PER_KILL = 60;

  private final String python;
  private final Path scratch;
  private final int kills;
  private final long seed;
  private final Consumer<String> say;

  /**
   * With these for all layouts.
   *
   * @param scratch a folder that exists
   * @param kills how many times a single rank is killed
   * @param say told of each kill
   */
  public MeshScript(String python, Path scratch, int kills, long seed, Consumer<String> say) {
    this.python = python;
    this.scratch = scratch;
    this.kills = kills;
    this.seed = seed;
    this.say = say;
  }

  /**
   * What became of one.
   *
   * @param others number of ranks that exited without being killed
   * @param last when all died at once that held one part of the state
   * @param difference the largest deviation of a parameter from that of a run without failures,
   *     relative to the largest parameter
   */
  public record Outcome(List<Recovery> singly, Recovery last, long others, double difference) {
    /** Returns the median time to recover from the death of one rank. */
    public double medianMs() {
      var times = singly.stream().mapToDouble(Recovery::totalMs).toArray();
      return times.length == 0 ? 0 : Median.upper(times);
    }

    /** Most steps that one of these did again. */
    public long redone() {
      return singly.stream().mapToLong(Recovery::stepsRedone).max().orElse(0);
    }
  }

  /**
   * Trains undisturbed, then with kills.
   *
   * @param layout as the script names it
   */
  public Outcome play(String layout) throws IOException {
    double[] expected = parameters(run(layout, "undisturbed", 0).file());
    var killed = run(layout, "killed", kills);
    double[] actual = parameters(killed.file());
    double largest = 0;
    double difference = 0;
    for (int i = 0; i < expected.length; i++) {
      largest = Math.max(largest, Math.abs(expected[i]));
      difference = Math.max(difference, Math.abs(expected[i] - actual[i]));
    }
    var recoveries = killed.result().recoveries();
    long others = recoveries.size() - kills - 1L;
    return new Outcome(
        recoveries.subList(0, Math.min(kills, recoveries.size())),
        recoveries.getLast(),
        others,
        difference / largest);
  }

  private record Played(Result result, Path file) {}

  private Played run(String layout, String name, int deaths) throws IOException {
    var random = new Random(seed);
    var folder = scratch.resolve(layout + "-" + name);
    var file = folder.resolve("parameters");
    var arguments =
        List.of(
            layout,
            "" + (kills + 1L) * STEPS_PER_KILL,
            "" + (deaths == 0 ? 0 : PAUSE_SECONDS),
            file.toString());
    try (var script = ExactScript.start(python, folder, RANKS, "meshes.py", arguments)) {
      for (int death = 0; death < deaths; death++) {
        int victim = random.nextInt(RANKS);
        say.accept(
            "  %s, step %d: rank %d".formatted(layout, script.kill(List.of(victim)), victim));
      }
      if (deaths > 0) {
        var victims = holders(layout);
        say.accept("  %s, step %d: ranks %s".formatted(layout, script.kill(victims), victims));
      }
      var result = script.result();
      if (result.exitCode() != 0) {
        throw new IOException("%s, %s: %s".formatted(layout, name, result));
      }
      return new Played(result, file);
    }
  }

  /** All that hold the part of rank 0, as the script lays them out. */
  private static List<Integer> holders(String layout) {
    return switch (layout) {
      case DDP -> List.of(0, 1, 2, 3);
      case "pp" -> List.of(0, 1);
      case "tp-fsdp" -> List.of(0);
      default -> List.of(0, 2);
    };
  }

  /** Whether each part of the state is on two ranks at least. */
  public static boolean hasReplicas(String layout) {
    return holders(layout).size() > 1;
  }

  private static double[] parameters(Path file) throws IOException {
    var values =
        ByteBuffer.wrap(Files.readAllBytes(file)).order(ByteOrder.LITTLE_ENDIAN).asDoubleBuffer();
    double[] all = new double[values.remaining()];
    values.get(all);
    return all;
  }
}
