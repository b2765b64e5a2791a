package dev.muster.benchmarks.frameworks;

import dev.muster.protocol.Median;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** The lines that the ranks of one run wrote through probe.py. */
public final class TrainingRecord {
  private static final double NS_PER_SECOND = 1e9;

  private final List<Line> lines;
  private final boolean succeeded;

  private record Line(String kind, long ns, int rank, long pid, int step, String value) {}

  /**
   * What one kill cost.
   *
   * @param seconds until a new process finished a step that no rank had finished before the kill
   * @param redone finished steps that were made again
   */
  public record Recovery(double seconds, int redone) {}

  TrainingRecord(List<String> text, boolean succeeded) {
    this(text.stream().map(TrainingRecord::parse), succeeded);
  }

  private TrainingRecord(Stream<Line> lines, boolean succeeded) {
    this.lines = lines.sorted(Comparator.comparing(Line::ns)).toList();
    this.succeeded = succeeded;
  }

  private static Line parse(String line) {
    var words = line.split(" ");
    return new Line(
        words[0],
        Long.parseLong(words[1]),
        Integer.parseInt(words[2]),
        Long.parseLong(words[3]),
        Integer.parseInt(words[4]),
        words[5]);
  }

  private Stream<Line> of(String kind) {
    return lines.stream().filter(line -> line.kind().equals(kind));
  }

  /** Returns the part before the first kill. */
  TrainingRecord undisturbed() {
    return new TrainingRecord(
        lines.stream().takeWhile(line -> !line.kind().equals("kill")), succeeded);
  }

  /** Returns the part without later steps. */
  TrainingRecord upTo(int step) {
    return new TrainingRecord(lines.stream().filter(line -> line.step() <= step), succeeded);
  }

  List<String> values(String kind) {
    return of(kind).map(Line::value).toList();
  }

  /** Returns whether the launcher succeeded after so many recoveries. */
  public boolean survived(int kills) {
    return succeeded && finished() && recoveries().size() == kills;
  }

  /** Returns the step after which the newest process continued. */
  int lastResumed() {
    long newest = of("step").toList().getLast().pid();
    return of("step").filter(line -> line.pid() == newest).findFirst().orElseThrow().step() - 1;
  }

  /** Returns the most steps that one kill cost. */
  public int mostRedone() {
    return recoveries().stream().mapToInt(Recovery::redone).max().orElse(0);
  }

  /** Returns one for each kill after which training went on. */
  public List<Recovery> recoveries() {
    var recoveries = new ArrayList<Recovery>();
    for (var kill : of("kill").toList()) {
      var before = of("step").filter(line -> line.ns() < kill.ns()).toList();
      var former = before.stream().map(Line::pid).collect(Collectors.toSet());
      int reached = before.stream().mapToInt(Line::step).max().orElse(0);
      var later = of("step").filter(line -> !former.contains(line.pid())).toList();
      later.stream()
          .filter(line -> line.step() > reached)
          .findFirst()
          .map(line -> (line.ns() - kill.ns()) / NS_PER_SECOND)
          .map(seconds -> new Recovery(seconds, Math.max(0, reached + 1 - later.getFirst().step())))
          .ifPresent(recoveries::add);
    }
    return recoveries;
  }

  /** Returns the number of processes that made steps. */
  public long processes() {
    return of("step").map(Line::pid).distinct().count();
  }

  /** Returns the median of rank 0's steps before the first kill, without those of the warm-up. */
  public double stepSeconds() {
    var ends = new HashMap<Integer, Long>();
    of("step").filter(line -> line.rank() == 0).forEach(l -> ends.putIfAbsent(l.step(), l.ns()));
    return Median.of(
        IntStream.range(Kill.EVERY, Kill.CALM_STEPS)
            .mapToObj(step -> (ends.get(step + 1) - ends.get(step)) / NS_PER_SECOND)
            .toList());
  }

  /** Returns whether all ranks finished. */
  public boolean finished() {
    return parameters().size() == Kill.RANKS;
  }

  /** Returns the digests of the final parameters, by rank. */
  public Map<Integer, Set<String>> parameters() {
    return of("parameters")
        .collect(
            Collectors.groupingBy(Line::rank, Collectors.mapping(Line::value, Collectors.toSet())));
  }

  /** Returns every loss that was logged, by step. */
  public Map<Integer, Set<String>> losses() {
    return of("loss")
        .collect(
            Collectors.groupingBy(Line::step, Collectors.mapping(Line::value, Collectors.toSet())));
  }
}
