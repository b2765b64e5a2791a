package dev.muster.master.report;

import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.GroupStepped;
import dev.muster.protocol.run.Recovery;

/**
 * Counts the committed steps that a run has rolled back: in recoveries, at planned changes of its
 * group, and between two of its commands. Not thread-safe.
 */
final class RedoneSteps {
  private long counted;
  private int uncounted;
  private long reached; // the furthest step of the newest group that has made a step
  private boolean hasEnded; // the job ended cleanly, so that its last step is known
  private boolean mayBeFurther; // all processes were killed, perhaps beyond the reached step
  private long newest; // the steps that the newest group redoes, included in the sum

  void event(Event event) {
    switch (event.topic()) {
      case "job.ending" -> hasEnded = true;
      case Event.RESUMED -> mayBeFurther |= !hasEnded && reached > 0;
      case "generation.formed" -> {
        hasEnded = false;
        newest = 0;
        GroupFormed.in(event).ifPresent(group -> reached(group.startStep() + group.lostSteps()));
      }
      case GroupStepped.TOPIC -> {
        long step = event.number("step", 0);
        replaceNewest(mayBeFurther ? Recovery.UNKNOWN : Math.max(0, reached - (step - 1)));
        reached = step;
        mayBeFurther = false;
      }
      case "recovery.done" -> replaceNewest(event.number("stepsRedone", Recovery.UNKNOWN));
      default -> {} // says nothing of steps
    }
  }

  /** A group has committed this step. */
  void reached(long step) {
    reached = Math.max(reached, step);
  }

  /** Replaces the newest group's count. A recovery knows the ranks' last step, unlike a sample. */
  private void replaceNewest(long steps) {
    counted += Math.max(0, steps) - Math.max(0, newest);
    uncounted += (steps < 0 ? 1 : 0) - (newest < 0 ? 1 : 0);
    newest = steps;
  }

  long counted() {
    return counted;
  }

  /** Returns the number of restarts whose redone steps are not known. */
  int uncounted() {
    return uncounted;
  }
}
