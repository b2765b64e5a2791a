package dev.muster.benchmarks.overhead;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.benchmarks.overhead.Round.Side;
import dev.muster.protocol.Median;
import java.util.List;
import java.util.function.Function;
import java.util.function.ToDoubleFunction;

/** The lines of {@code muster bench overhead} for one workload, with a verdict on each limit. */
final class OverheadReport {
  private static final String ROW = "  %-30s %9s %9s  %-22s %6s  %s";
  private static final double NO_LIMIT = Double.NaN;
  private static final double SERVICES_PERCENT = 1;

  /** One figure of both jobs. */
  record Pair(double baseline, double candidate) {}

  /**
   * The CPU time of two jobs that trained so many steps at the same time.
   *
   * @param seconds by the clock
   * @param secondsAlone what those steps take the candidate when it has the cores to itself
   */
  record SharedCores(Cpu baseline, Cpu candidate, int steps, double seconds, double secondsAlone) {
    SharedCores minus(SharedCores earlier) {
      return new SharedCores(
          baseline.minus(earlier.baseline),
          candidate.minus(earlier.candidate),
          steps - earlier.steps,
          seconds - earlier.seconds,
          secondsAlone - earlier.secondsAlone);
    }

    /** The JVMs work by the clock, so they also work while the other job has the cores. */
    Pair millis() {
      return millis(Math.min(1, secondsAlone / seconds));
    }

    private Pair millis(double shareOfServices) {
      double omitted = (1 - shareOfServices) * candidate.services();
      return new Pair(1e3 * baseline.all() / steps, 1e3 * (candidate.all() - omitted) / steps);
    }
  }

  private final double stepLimit;
  private final double memoryLimit;
  private final double startLimit;

  OverheadReport(Workload workload) {
    boolean isReal = workload.model == Workload.Model.PRETRAINED;
    stepLimit = isReal ? 1.01 : workload.model == Workload.Model.NARROW ? 1.03 : NO_LIMIT;
    memoryLimit = isReal ? 1.5 : NO_LIMIT;
    startLimit = isReal ? 1.1 : NO_LIMIT;
  }

  static String heading(String candidate) {
    return ROW.formatted("", "torchrun", candidate, "ratio [95 %]", "median", "limit");
  }

  /** It has no verdict, because its interval omits what differs between two starts of a job. */
  static String stepsOfOnePair(List<Round> rounds) {
    return row("mean step, ms", charged(rounds), NO_LIMIT);
  }

  /** Takes the rounds of each pair of jobs as one sample. */
  List<String> steps(List<List<Round>> pairs) {
    var rounds = sums(pairs);
    var medians = new Pair(medianMs(rounds, Round::baseline), medianMs(rounds, Round::candidate));
    return List.of(
        row("mean step, ms", charged(rounds), stepLimit),
        row("  in the second half", charged(secondHalves(pairs)), NO_LIMIT),
        row("  by the clock alone", perStep(rounds, Side::seconds), NO_LIMIT),
        single("median step, ms", medians),
        row("CPU time a step, ms", perStep(rounds, Side::cpuSeconds), NO_LIMIT));
  }

  /** Takes, for each pair of jobs, the totals before the first round and after each. */
  List<String> sharedCores(List<List<SharedCores>> pairs) {
    var whole = pairs.stream().map(totals -> since(0, totals)).toList();
    var late = pairs.stream().map(totals -> since((totals.size() - 1) / 2, totals).millis());
    var upper = whole.stream().map(each -> each.millis(1)).toList();
    var python = whole.stream().map(each -> each.millis(0)).toList();
    var all = whole.stream().map(SharedCores::millis).toList();
    return List.of(
        row("CPU time on shared cores, ms", all, stepLimit),
        row("  in the second half", late.toList(), NO_LIMIT),
        row("  with all of the JVMs' time", upper, stepLimit),
        row("  without the JVMs", python, NO_LIMIT));
  }

  static SharedCores since(int round, List<SharedCores> totals) {
    return totals.getLast().minus(totals.get(round));
  }

  static List<String> services(List<List<Round>> pairs) {
    return List.of(
        services("master + agent + command, % of a core", sums(pairs)),
        services("  in the second half", secondHalves(pairs)));
  }

  private static String services(String name, List<Round> rounds) {
    var training =
        Ratio.of(
            rounds,
            round -> 100 * round.candidate().training().services(),
            round -> round.candidate().seconds());
    var waiting =
        Ratio.of(
            rounds,
            round -> 100 * round.candidate().waiting().services(),
            round -> round.baseline().seconds());
    var larger = waiting.value() > training.value() ? waiting : training;
    return "  %s: %s in its turns, %s between them; %s"
        .formatted(name, training, waiting, verdict(larger, SERVICES_PERCENT));
  }

  /** A peak is one reading, so it is judged without an interval. */
  List<String> memory(String name, Memory baseline, Memory candidate) {
    return List.of(
        bytes(name, baseline.resident(), candidate.resident()),
        bytes("  without lazily freed pages", baseline.needed(), candidate.needed()));
  }

  private String bytes(String name, long baselineBytes, long candidateBytes) {
    double ratio = (double) candidateBytes / baselineBytes;
    return line(
        name,
        new Pair(baselineBytes / 1e9, candidateBytes / 1e9),
        new Ratio(ratio, 0, ratio),
        "",
        memoryLimit);
  }

  String firstStep(String name, List<Pair> seconds) {
    return row(name, seconds, startLimit);
  }

  /** Shows whether a cost belongs to the start of a run, such as compiling in a JVM. */
  private static List<Round> secondHalves(List<List<Round>> pairs) {
    return sums(pairs.stream().map(each -> each.subList(each.size() / 2, each.size())).toList());
  }

  private static List<Round> sums(List<List<Round>> pairs) {
    return pairs.stream().map(rounds -> rounds.stream().reduce(Round::plus).orElseThrow()).toList();
  }

  private static List<Pair> charged(List<Round> rounds) {
    return rounds.stream()
        .map(round -> perStep(round, round.baselineSeconds(), round.candidateSeconds()))
        .toList();
  }

  static String single(String name, Pair pair) {
    return row(name, List.of(pair), NO_LIMIT);
  }

  private static double medianMs(List<Round> rounds, Function<Round, Side> side) {
    return 1e3
        * Median.of(rounds.stream().flatMap(round -> side.apply(round).steps().stream()).toList());
  }

  private static List<Pair> perStep(List<Round> rounds, ToDoubleFunction<Side> seconds) {
    return rounds.stream()
        .map(round ->
            perStep(
                round,
                seconds.applyAsDouble(round.baseline()),
                seconds.applyAsDouble(round.candidate())))
        .toList();
  }

  private static Pair perStep(Round round, double baselineSeconds, double candidateSeconds) {
    double toMs = 1e3 / round.baseline().steps().size();
    return new Pair(toMs * baselineSeconds, toMs * candidateSeconds);
  }

  private static String row(String name, List<Pair> pairs, double limit) {
    var ratio = Ratio.of(pairs, Pair::candidate, Pair::baseline);
    double baseline = pairs.stream().mapToDouble(Pair::baseline).average().orElseThrow();
    var median = pairs.size() > 1 ? format("%.3f", ratio.median()) : "";
    return line(name, new Pair(baseline, baseline * ratio.value()), ratio, median, limit);
  }

  private static String line(String name, Pair pair, Ratio ratio, String median, double limit) {
    return ROW.formatted(
            name,
            format("%.2f", pair.baseline()),
            format("%.2f", pair.candidate()),
            ratio,
            median,
            verdict(ratio, limit))
        .stripTrailing();
  }

  private static String verdict(Ratio ratio, double limit) {
    return Double.isNaN(limit) ? "" : limit + ": " + ratio.verdict(limit);
  }
}
