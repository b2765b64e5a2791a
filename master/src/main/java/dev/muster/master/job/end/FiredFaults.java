package dev.muster.master.job.end;

import dev.muster.protocol.job.JobSpec.Fault;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;

/** Tracks the kills that {@code --fail} asks for, so that a test of nothing does not pass. */
final class FiredFaults {
  private final List<Fault> fired = new ArrayList<>();

  /**
   * An agent has killed a worker for the earliest fault of its rank that was still open.
   *
   * @param rank empty if the next group was formed before the report came
   */
  void killed(List<Fault> faults, Optional<Integer> rank) {
    open(faults).stream()
        .filter(fault -> rank.isEmpty() || rank.get() == fault.rank())
        .min(Comparator.comparingLong(Fault::step))
        .ifPresent(fired::add);
  }

  /** Returns a line for each fault that has killed no rank. */
  List<String> report(List<Fault> faults, long lastStep) {
    var text = "--fail rank=%d@step=%d never fired: %s";
    return open(faults).stream()
        .map(fault -> text.formatted(fault.rank(), fault.step(), why(fault, lastStep)))
        .toList();
  }

  private List<Fault> open(List<Fault> faults) {
    return faults.stream().distinct().filter(fault -> !fired.contains(fault)).toList();
  }

  private static String why(Fault fault, long lastStep) {
    if (lastStep <= 0) {
      return "no step was seen; a script can report its steps with muster.step";
    }
    return lastStep < fault.step()
        ? "the run ended after step " + lastStep
        : "that rank was not seen in that step";
  }
}
