package dev.muster.benchmarks.overhead;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.protocol.Median;
import java.io.IOException;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

/**
 * Times the steps of runs that are never paused, so that the figures include what Muster does early
 * in a run: spares start, and the JVMs compile.
 *
 * @param runs the number of runs of each launcher
 */
public record EarlyStepsBench(Testbed testbed, int runs, Consumer<String> out) {
  private static final List<Window> WINDOWS =
      List.of(new Window(1, 50), new Window(50, 150), new Window(200, 600));

  /** The steps after {@code after}, up to and including {@code last}. */
  private record Window(int after, int last) {
    double meanMs(List<Double> fromSecondStep) {
      var steps = fromSecondStep.subList(after - 1, last - 1);
      return 1e3 * steps.stream().mapToDouble(Double::doubleValue).average().orElseThrow();
    }
  }

  private enum Launcher {
    TORCHRUN("torchrun"),
    DEFAULT_LEVEL("Muster"),
    ELASTIC("Muster --elastic");

    private final String label;

    Launcher(String label) {
      this.label = label;
    }
  }

  /** Prints the figures as they come. The launchers take turns in being the first. */
  public void measure(Workload workload) throws IOException, InterruptedException {
    out.accept("\n" + workload + ": " + workload.model.description());
    var heading = new StringBuilder(format("  %-24s", "mean step in ms"));
    WINDOWS.forEach(w -> heading.append(format("%16s", "steps " + w.after + "-" + w.last)));
    out.accept(heading + format("%10s", "end, s"));
    Map<Launcher, List<List<Double>>> figures = new EnumMap<>(Launcher.class);
    var launchers = Launcher.values();
    for (int turn = 0; turn < runs * launchers.length; turn++) {
      var launcher = launchers[(turn + turn / launchers.length) % launchers.length];
      var runFigures = run(launcher, workload);
      figures.computeIfAbsent(launcher, _ -> new ArrayList<>()).add(runFigures);
      out.accept(row(launcher.label, runFigures));
    }
    out.accept("ratios of the medians of " + runs + " runs");
    var baseline = medians(figures.remove(Launcher.TORCHRUN));
    figures.forEach((launcher, all) -> {
      var ratios = medians(all);
      for (int column = 0; column < ratios.size(); column++) {
        ratios.set(column, ratios.get(column) / baseline.get(column));
      }
      out.accept(row(launcher.label, ratios));
    });
  }

  /** Returns the mean of each window, and the seconds from the last step to the command's exit. */
  private List<Double> run(Launcher launcher, Workload workload)
      throws IOException, InterruptedException {
    try (var job =
        launcher == Launcher.TORCHRUN
            ? testbed.startBaseline(workload)
            : testbed.startMuster(workload, launcher == Launcher.ELASTIC)) {
      job.firstStep();
      var steps = job.train(WINDOWS.getLast().last - 1);
      var runFigures = new ArrayList<>(WINDOWS.stream().map(each -> each.meanMs(steps)).toList());
      long endedNs = System.nanoTime();
      job.finish();
      runFigures.add((System.nanoTime() - endedNs) / 1e9);
      return runFigures;
    }
  }

  private static List<Double> medians(List<List<Double>> rows) {
    var medians = new ArrayList<Double>();
    for (int column = 0; column < rows.getFirst().size(); column++) {
      int at = column;
      medians.add(Median.of(rows.stream().map(row -> row.get(at)).toList()));
    }
    return medians;
  }

  private static String row(String name, List<Double> figures) {
    var row = new StringBuilder(format("  %-24s", name));
    figures.subList(0, WINDOWS.size()).forEach(each -> row.append(format("%16.3f", each)));
    return row + format("%10.2f", figures.getLast());
  }
}
