package dev.muster.benchmarks.size;

import static java.util.stream.Collectors.groupingBy;

import dev.muster.benchmarks.harness.Logs;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/** What the ranks of {@code train.py} have noted, in the order of time. */
record StepLog(List<Span> spans) {
  enum Kind {
    /** The call of {@code run.restore}, if it loads a state. */
    RESTORE,
    /** The pause between two steps, which includes a snapshot. */
    COMMIT
  }

  /** Times are since the epoch, as those of events. */
  private record Entry(
      Kind kind, long generation, int rank, long step, long beganNs, long endedNs, String digest) {
    static Entry parse(String line) {
      var words = line.split(" ");
      return new Entry(
          Kind.valueOf(words[0]),
          Long.parseLong(words[1]),
          Integer.parseInt(words[2]),
          Long.parseLong(words[3]),
          Long.parseLong(words[4]),
          Long.parseLong(words[5]),
          words[6]);
    }
  }

  /**
   * Something that both ranks have done.
   *
   * @param beganNs on the first rank
   * @param firstEndNs on the first rank
   * @param endedNs on the last rank
   * @param digests the digest of each rank's state; a commit has them only at a snapshot
   */
  record Span(
      Kind kind,
      long generation,
      long step,
      long beganNs,
      long firstEndNs,
      long endedNs,
      List<String> digests) {
    private static Span of(List<Entry> ranks) {
      var any = ranks.getFirst();
      var ends = ranks.stream().mapToLong(Entry::endedNs).summaryStatistics();
      return new Span(
          any.kind,
          any.generation,
          any.step,
          ranks.stream().mapToLong(Entry::beganNs).min().orElseThrow(),
          ends.getMin(),
          ends.getMax(),
          ranks.stream().sorted(Comparator.comparing(Entry::rank)).map(Entry::digest).toList());
    }

    double seconds() {
      return (endedNs - beganNs) / 1e9;
    }
  }

  static StepLog read(Path folder) throws IOException {
    var lines = new ArrayList<String>();
    for (var file : Logs.in(folder, "*.steps")) {
      lines.addAll(Logs.wholeLines(file));
    }
    return parse(lines);
  }

  static StepLog parse(List<String> lines) {
    var together =
        lines.stream()
            .map(Entry::parse)
            .collect(groupingBy(entry -> List.of(entry.kind, entry.generation, entry.step)));
    return new StepLog(
        together.values().stream()
            .filter(ranks -> ranks.size() == Cluster.TRAINING.size())
            .map(Span::of)
            .sorted(Comparator.comparing(Span::endedNs))
            .toList());
  }

  Optional<Span> first(Kind kind, Predicate<Span> wanted) {
    return spans.stream().filter(span -> span.kind == kind).filter(wanted).findFirst();
  }

  /** Returns the commit of the highest step that a generation before this one has made. */
  Span furthestBefore(long generation) {
    return spans.stream()
        .filter(span -> span.kind == Kind.COMMIT && span.generation < generation)
        .max(Comparator.comparing(Span::step))
        .orElseThrow();
  }
}
