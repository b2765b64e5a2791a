package dev.muster.benchmarks.mishaps;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.ScratchFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.LongFunction;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Runs the plans of some seeds side by side, judges each, and sums them up. */
public final class MishapCampaign {
  /**
   * What the campaign runs, and where.
   *
   * @param musterRun begins the line of the Muster under test, up to and including {@code run}
   * @param folder gets a folder for each run, which stays if the run fails
   * @param references the folder that keeps torchrun's results
   * @param replay returns the command that repeats a seed
   */
  public record Settings(
      Supplier<Launch> musterRun,
      String python,
      Path folder,
      Path references,
      LongFunction<String> replay) {}

  private record Outcome(Plan plan, List<Fact> facts, List<String> breaches) {
    Stream<Mishap> mishaps() {
      return all(Fact.Struck.class).map(Fact.Struck::mishap);
    }

    <T> Stream<T> all(Class<T> type) {
      return facts.stream().filter(type::isInstance).map(type::cast);
    }
  }

  private final Settings settings;
  private final References references;
  private final Consumer<String> out;

  /** Prepares a campaign, which prints its lines to {@code out} from any thread. */
  public MishapCampaign(Settings settings, Consumer<String> out) throws IOException {
    this.settings = settings;
    this.references = new References(settings.references(), settings.python());
    this.out = out;
  }

  /** Returns the seeds that have failed. */
  public List<Long> run(List<Long> seeds, int sideBySide)
      throws InterruptedException, ExecutionException {
    out.accept("libraries: " + references.versions());
    final var began = Instant.now();
    var outcomes = new ArrayList<Outcome>();
    try (var pool = Executors.newFixedThreadPool(sideBySide)) {
      var runs = seeds.stream().<Callable<Outcome>>map(seed -> () -> runOne(seed)).toList();
      for (var run : pool.invokeAll(runs)) {
        outcomes.add(run.get());
      }
    }
    return sumUp(outcomes, Duration.between(began, Instant.now()));
  }

  private List<Long> sumUp(List<Outcome> outcomes, Duration time) {
    out.accept("levels: " + count(outcomes, each -> Stream.of(each.plan().setup().level)));
    out.accept("mishaps: " + count(outcomes, each -> each.mishaps().map(Mishap::kind)));
    out.accept("phases: " + count(outcomes, each -> each.mishaps().map(Mishap::phase)));
    out.accept(
        "exit codes: "
            + count(outcomes, each -> each.all(Fact.Exited.class).map(Fact.Exited::code)));
    var failed =
        outcomes.stream()
            .filter(each -> !each.breaches().isEmpty())
            .map(each -> each.plan().seed())
            .toList();
    out.accept(
        "%d runs in %d s; failed: %s"
            .formatted(outcomes.size(), time.toSeconds(), failed.isEmpty() ? "none" : failed));
    return failed;
  }

  private Outcome runOne(long seed) throws IOException, InterruptedException {
    var plan = Plan.of(seed);
    var files =
        new JobFiles(
            Files.createDirectories(settings.folder().resolve("seed-" + seed)), plan.setup());
    long beganNs = System.nanoTime();
    var outcome = judge(plan, files);
    var line =
        "seed %d, %s: %s; exit codes %s; %d s"
            .formatted(
                seed,
                words(plan.setup()),
                outcome.mishaps().map(Mishap::toString).collect(Collectors.joining(", ")),
                outcome.all(Fact.Exited.class).map(Fact.Exited::code).toList(),
                (System.nanoTime() - beganNs) / 1_000_000_000);
    if (outcome.breaches().isEmpty()) {
      ScratchFolder.delete(files.folder());
      out.accept(line);
    } else {
      out.accept(
          "%s%n  FAILED: %s%n  files: %s%n  replay: %s"
              .formatted(
                  line,
                  String.join("; ", outcome.breaches()),
                  files.folder(),
                  settings.replay().apply(seed)));
    }
    return outcome;
  }

  private Outcome judge(Plan plan, JobFiles files) throws InterruptedException {
    var mishapRun =
        new MishapRun(plan, files, () -> settings.musterRun().get().python(settings.python()));
    var breaches = new ArrayList<String>();
    try {
      mishapRun.run();
      breaches.addAll(Oracles.breaches(mishapRun.facts()));
      if (breaches.isEmpty()) {
        Oracles.wrongResult(mishapRun.facts(), references.of(files)).ifPresent(breaches::add);
      }
      if (mishapRun.facts().stream().noneMatch(Fact.Struck.class::isInstance)) {
        breaches.add("the run has met none of " + plan.mishaps());
      }
    } catch (IOException | RuntimeException e) {
      breaches.add(e.toString());
    }
    return new Outcome(plan, mishapRun.facts(), breaches);
  }

  private static <T> String count(List<Outcome> outcomes, Function<Outcome, Stream<T>> values) {
    Map<T, Long> counts =
        outcomes.stream()
            .flatMap(values)
            .collect(Collectors.groupingBy(value -> value, TreeMap::new, Collectors.counting()));
    return counts.entrySet().stream()
        .map(each -> words(each.getKey()) + ": " + each.getValue())
        .collect(Collectors.joining(", "));
  }

  private static String words(Object constant) {
    return constant.toString().toLowerCase(Locale.ROOT).replace('_', ' ');
  }
}
