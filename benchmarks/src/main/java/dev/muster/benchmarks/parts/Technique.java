package dev.muster.benchmarks.parts;

import java.util.ArrayList;
import java.util.List;

/**
 * A way to train the shipped GPT.
 *
 * @param flags flags for {@code muster run}
 */
public record Technique(String name, int workers, List<String> flags) {
  private static final String SETTING = "-Dmuster.worker.settings.";
  private static final List<String> EXPERTS =
      List.of(SETTING + "experts=4", SETTING + "expert-choices=1");

  private static final List<String> LONG =
      List.of(SETTING + "context=640", SETTING + "batch=1"); // as many bytes a step

  /**
   * One process, also with room for one block where it computes, or with windows ten times as long,
   * then two with each technique; those with experts after one that has them, too.
   */
  public static List<Technique> all() {
    return List.of(
        new Technique("a model of nothing", 1, List.of(SETTING + "width=8", SETTING + "layers=1")),
        new Technique("one process", 1, List.of()),
        new Technique("device-memory=26", 1, List.of(SETTING + "device-memory=26")),
        new Technique("windows of 640 bytes", 1, LONG),
        new Technique("sparse-attention=4", 1, with(LONG, SETTING + "sparse-attention=4")),
        new Technique("data parallel", 2, List.of()),
        new Technique("--tp 2", 2, List.of("--tp", "2")),
        new Technique(
            "sequence-parallel=yes", 2, List.of("--tp", "2", SETTING + "sequence-parallel=yes")),
        new Technique("--pp 2", 2, List.of("--pp", "2")),
        new Technique("--cp 2", 2, List.of("--cp", "2")),
        new Technique("zero=1", 2, List.of(SETTING + "zero=1")),
        new Technique("zero=2", 2, List.of(SETTING + "zero=2")),
        new Technique("zero=3", 2, List.of(SETTING + "zero=3")),
        new Technique("experts, one process", 1, EXPERTS),
        new Technique("experts, --ep 2", 2, with(EXPERTS, "--ep", "2")));
  }

  private static List<String> with(List<String> some, String... more) {
    var flags = new ArrayList<>(some);
    flags.addAll(List.of(more));
    return List.copyOf(flags);
  }
}
