package dev.muster.cli.check;

import dev.muster.cli.console.Figures;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * Decides at each cut of a rehearsal whether the ranks are killed or train on, and gives the
 * verdict. Pure.
 *
 * <pre>
 *   a cut is reached for the first time   kill, so that the steps since the snapshot are redone
 *   the redone steps are the same         train on to the next cut, while there is time
 *   they differ                           kill again, to rule out clock readings and rounding
 * </pre>
 */
final class RehearsalPlan {
  static final String SUBJECT = "rehearsal";

  /** Later cuts meet further epochs and stages. */
  private static final long STEPS_MAX = 90;

  /** A loop may take snapshots only between its epochs, or the script may save by itself. */
  private static final long STEPS_WITHOUT_SNAPSHOT_MAX = 50;

  /** A process may not report its first step. */
  private static final long FIRST_STEPS = 2;

  /** What happens at a cut. */
  sealed interface Next {
    record Kill() implements Next {}

    record TrainOn() implements Next {}

    record End(Finding verdict) implements Next {}
  }

  private final List<Cut> firstTimes = new ArrayList<>(); // each cut as it was first reached
  private final Set<String> unsteady = new HashSet<>();
  private boolean isKilled;
  private Cut resumed; // null unless a first resume has differed
  private int resumes;
  private long comparedSteps;
  private long reached;

  /**
   * Decides whether the ranks that wait at a cut are killed, continue, or end the rehearsal.
   *
   * @param hasTime whether there is time for a further resume
   */
  Next at(Cut cut, boolean hasTime) {
    reached = cut.step();
    if (isKilled) {
      return cut.step() < firstTimes.getLast().step() && !isFromStart(cut)
          ? new Next.TrainOn()
          : afterResume(cut, hasTime);
    }
    firstTimes.add(cut);
    isKilled = cut.saved() > 0 || cut.step() > STEPS_WITHOUT_SNAPSHOT_MAX;
    return isKilled ? new Next.Kill() : new Next.TrainOn();
  }

  private boolean isFromStart(Cut cut) {
    return cut.firstStep() <= Math.max(FIRST_STEPS, firstTimes.getFirst().firstStep());
  }

  private Next afterResume(Cut cut, boolean hasTime) {
    if (isFromStart(cut)) {
      return end(
          "after a kill in step %d, training has begun again at its first step"
              .formatted(firstTimes.getLast().step()));
    }
    var steps = differences(resumed == null ? cut : resumed, cut);
    steps.stream().flatMap(Difference::unsteadyObjects).forEach(unsteady::add);
    var found = steps.stream().filter(step -> step.exists(unsteady)).findFirst();
    if (found.isPresent() && resumed == null) {
      resumed = cut;
      return new Next.Kill();
    }
    if (found.isPresent()) {
      return verdict(found.get());
    }
    isKilled = false;
    resumed = null;
    resumes++;
    comparedSteps += steps.size() / cut.ranks().size();
    boolean goesOn = cut.step() < STEPS_MAX && (hasTime || comparedSteps == 0);
    return goesOn ? new Next.TrainOn() : new Next.End(atEnd());
  }

  private Next verdict(Difference found) {
    if (!found.isRounding()) {
      return end("after a resume, " + found.explanation(unsteady));
    }
    return new Next.End(
        Finding.warn(
            SUBJECT,
            ("step %d has the same batch, random numbers and loss after a resume, but its last"
                    + " digits differ in each try. To compare all digits, call"
                    + " torch.use_deterministic_algorithms(True)")
                .formatted(found.first().step())));
  }

  /** Returns the steps that were redone, the earliest first. */
  private List<Difference> differences(Cut one, Cut other) {
    var found = new ArrayList<Difference>();
    for (var rank : one.ranks()) {
      for (var step : rank.steps()) {
        var first = firstTimes.reversed().stream().flatMap(cut -> find(cut, rank, step).stream());
        var second = find(other, rank, step).orElse(step);
        first
            .findFirst()
            .filter(step::isComparableTo)
            .ifPresent(it -> found.add(new Difference(rank.rank(), it, step, second)));
      }
    }
    found.sort(Comparator.comparingLong(each -> each.first().step()));
    return found;
  }

  private static Optional<RehearsedStep> find(Cut cut, Cut.Rank rank, RehearsedStep step) {
    return cut.ranks().stream()
        .filter(each -> each.rank() == rank.rank())
        .flatMap(each -> each.steps().stream())
        .filter(each -> each.step() == step.step())
        .findFirst();
  }

  /** Returns the verdict on a run that has failed for this reason. */
  Finding failed(String reason) {
    var when =
        isKilled
            ? "has failed in its resume after a kill in step " + firstTimes.getLast().step()
            : "has failed by itself" + (resumes > 0 ? ", after a resume" : "");
    return Finding.fail(SUBJECT, "the run " + when + ": " + reason);
  }

  /** Returns the verdict if no difference was found. */
  Finding atEnd() {
    if (isKilled) {
      return failed("it has ended without redoing that step");
    }
    if (comparedSteps == 0) {
      var cause =
          reached == 0
              ? "the script has ended before Muster had seen 8 steps"
              : "no snapshot was followed by a further step, up to step " + reached;
      return Finding.fail(SUBJECT, "nothing was compared, because " + cause);
    }
    return Finding.ok(
        SUBJECT,
        ("exact: %s in the first %d steps; the %d redone steps had the same losses, weights and"
                + " objects")
            .formatted(Figures.count(resumes, "resume", "resumes"), reached, comparedSteps));
  }

  private static Next end(String problem) {
    return new Next.End(Finding.fail(SUBJECT, problem));
  }
}
