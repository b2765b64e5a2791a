package dev.muster.planner.run;

import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.Set;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;

/**
 * Decides with which nodes, how many workers and spares a run goes on, by what its steps are seen
 * to take. A change that was predicted to pay is measured, and taken back when it does not. Pure:
 * who asks says the time.
 */
public final class Autopilot {
  /** Steps of fewer seconds say little: a start, a checkpoint, another program. */
  private static final double WINDOW_SECONDS = 20;

  private static final int WINDOW_STEPS = 20;
  private static final double PROMISE = 1.10; // a change costs a pause and may disappoint
  private static final double KEEP = 1.02; // below it nothing was won

  private static final int SLOW_MAX = 16; // nodes that one change leaves out
  private static final int SIZES_MAX = 64; // that are compared: each takes a walk over all ranks

  private final Limits limits;
  private final Set<Integer> refusedSizes = new HashSet<>(); // they did not pay
  private final Set<String> refusedNodes = new HashSet<>(); // it did not pay to leave them out
  private final CordonBackoff rests = new CordonBackoff();
  private Seen begin; // of the window; null: none has begun
  private Trial trial; // null: no change is being judged
  private boolean sparesGiven;

  /** For one run. */
  public Autopilot(Limits limits) {
    this.limits = limits;
  }

  /**
   * What the user allows.
   *
   * @param fewest workers
   * @param most workers
   * @param fits whether a number of workers can share the batch and the model
   * @param nodes whether slow nodes may be left out, and taken back later
   */
  public record Limits(int fewest, int most, IntPredicate fits, boolean nodes) {
    /** The most that can train of so many; 0: none. */
    private int atMost(int workers) {
      return IntStream.iterate(Math.min(workers, most), n -> n >= fewest, n -> n - 1)
          .filter(fits)
          .findFirst()
          .orElse(0);
    }
  }

  /**
   * How the run stands.
   *
   * @param generation the generation of the run's group; a new one begins a new window
   * @param wanted workers; more than there are: some were lost, or are on their way
   * @param places for workers, spares included; 0: unknown
   * @param recoveries until now
   * @param pace the profile of the most recent steps
   */
  public record Seen(
      double seconds,
      long generation,
      long step,
      int wanted,
      int spares,
      int places,
      int recoveries,
      StepProfile pace) {
    int workers() {
      return pace.ranks().size();
    }

    private boolean roomForSpare() {
      return places == 0 || wanted < places;
    }
  }

  /**
   * A change that is being judged.
   *
   * @param before how the run stood
   * @param stepsPerHour that it made then
   */
  private record Trial(AutopilotChange change, Seen before, double stepsPerHour) {}

  /** What was decided last cannot be done. */
  public void refused() {
    if (trial != null) {
      neverAgain(trial.change());
      trial = null;
    }
  }

  private void neverAgain(AutopilotChange change) {
    if (change instanceof AutopilotChange.Resize size) {
      refusedSizes.add(size.workers());
    } else if (change instanceof AutopilotChange.LeaveOut slow) {
      refusedNodes.addAll(slow.nodes());
      rests.end(slow.nodes());
    }
  }

  /** Looks at the run; asked every few seconds. */
  public Optional<AutopilotChange> see(Seen now) {
    if (begin == null || begin.generation() != now.generation()) {
      begin = now;
      return Optional.empty();
    }
    double seconds = now.seconds() - begin.seconds();
    long steps = now.step() - begin.step();
    boolean awaitsGroup = trial != null && trial.before().generation() == now.generation();
    if (awaitsGroup || seconds < WINDOW_SECONDS || steps < WINDOW_STEPS) {
      return Optional.empty();
    }
    double stepsPerHour = steps * 3600 / seconds;
    begin = now;
    var judged = trial;
    trial = null;
    // After a failure it is unclear whether the change or the loss made the difference.
    boolean comparable = judged != null && judged.before().recoveries() == now.recoveries();
    if (comparable && stepsPerHour < KEEP * judged.stepsPerHour()) {
      neverAgain(judged.change());
      return Optional.of(takeBack(judged, stepsPerHour, now));
    }
    rests.end(now.pace().nodes()); // the job has needed them
    var tried = slowNodes(now, stepsPerHour).or(() -> size(now, stepsPerHour));
    tried.ifPresent(change -> trial = new Trial(change, now, stepsPerHour));
    return tried.or(() -> spare(now)).or(() -> rested(now));
  }

  private static AutopilotChange takeBack(Trial judged, double stepsPerHour, Seen now) {
    var found =
        say("%,.0f steps an hour since then, %,.0f before", stepsPerHour, judged.stepsPerHour());
    int workers = judged.before().workers();
    return judged.change() instanceof AutopilotChange.LeaveOut(var nodes, _)
        ? new AutopilotChange.TakeBack(nodes, say("%s again: %s", String.join(", ", nodes), found))
        : new AutopilotChange.Resize(
            workers,
            judged.before().spares(),
            say("%d workers again instead of %d: %s", workers, now.workers(), found));
  }

  private Optional<AutopilotChange> rested(Seen now) {
    var nodes = rests.over(now.seconds());
    return nodes.isEmpty()
        ? Optional.empty()
        : Optional.of(
            new AutopilotChange.TakeBack(
                nodes, "what slowed " + String.join(", ", nodes) + " down may have passed"));
  }

  /** Once something was lost, more will be. */
  private Optional<AutopilotChange> spare(Seen now) {
    if (sparesGiven || now.spares() > 0 || now.recoveries() == 0 || !now.roomForSpare()) {
      return Optional.empty();
    }
    sparesGiven = true;
    var reason = "1 warm spare instead of none: %d recoveries so far waited for a new process";
    return Optional.of(new AutopilotChange.Resize(now.wanted(), 1, say(reason, now.recoveries())));
  }

  /** Proposes to leave out the slowest nodes, for which all ranks wait, if that is faster. */
  private Optional<AutopilotChange> slowNodes(Seen now, double stepsPerHour) {
    var nodes = now.pace().nodes();
    int most = limits.nodes() ? Math.min(SLOW_MAX, nodes.size() - 1) : 0;
    var others = now.pace();
    var chosen = others;
    AutopilotChange.LeaveOut best = null;
    double needed = PROMISE;
    for (int count = 1; count <= most && !refusedNodes.contains(nodes.get(count - 1)); count++) {
      others = others.without(nodes.get(count - 1));
      int after = limits.atMost(Math.min(now.workers(), others.ranks().size() + now.spares()));
      double gain = after == 0 ? 0 : now.pace().seconds() / others.on(after).seconds();
      if (gain >= needed && faster(others, chosen, after)) {
        chosen = others;
        needed = gain * PROMISE;
        var slow = List.copyOf(nodes.subList(0, count));
        var then =
            after == now.workers()
                ? "spares take over"
                : say("%d workers instead of %d", after, now.workers());
        best =
            new AutopilotChange.LeaveOut(
                slow,
                say(
                    "without %s, for which all others wait: %s; %s",
                    String.join(", ", slow), then, expected(stepsPerHour, gain)));
      }
    }
    if (best != null) {
      rests.begin(best.nodes(), now.seconds());
    }
    return Optional.ofNullable(best);
  }

  /** Fewer ranks may be faster on equal nodes, too; that is a matter of the size. */
  private static boolean faster(StepProfile some, StepProfile others, int workers) {
    return others.on(workers).seconds() >= PROMISE * some.on(workers).seconds();
  }

  private Optional<AutopilotChange> size(Seen now, double stepsPerHour) {
    if (now.workers() != now.wanted()) {
      return Optional.empty();
    }
    int stride = Math.ceilDiv(limits.most() - limits.fewest() + 1, SIZES_MAX);
    var best =
        IntStream.iterate(
                limits.most(), number -> number >= limits.fewest(), number -> number - stride)
            .map(limits::atMost)
            .distinct()
            .sorted()
            .filter(
                number -> number > 0 && number != now.workers() && !refusedSizes.contains(number))
            .boxed()
            .max(Comparator.comparingDouble(number -> gain(now, number)));
    if (best.isEmpty() || gain(now, best.get()) < PROMISE) {
      return Optional.empty();
    }
    int workers = best.get();

    return Optional.of(
        new AutopilotChange.Resize(
            workers,
            now.spares(),
            say(
                "%d workers instead of %d: %s",
                workers, now.workers(), expected(stepsPerHour, gain(now, workers)))));
  }

  private static double gain(Seen now, int workers) {
    return now.pace().seconds() / now.pace().on(workers).seconds();
  }

  private static String expected(double stepsPerHour, double gain) {
    return say(
        "%,.0f steps an hour are expected, %,.0f were measured", stepsPerHour * gain, stepsPerHour);
  }

  private static String say(String format, Object... values) {
    return String.format(Locale.ROOT, format, values);
  }
}
