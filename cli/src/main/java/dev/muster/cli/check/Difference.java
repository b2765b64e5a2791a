package dev.muster.cli.check;

import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Compares one redone step of one rank with the step's first execution. Pure.
 *
 * <p>A value that also differs between two resumes from one snapshot says nothing about the resume:
 * it is a clock reading, or the result of a kernel that is not deterministic.
 *
 * @param second the step after another resume; equal to {@code resumed} before that resume
 */
record Difference(int rank, RehearsedStep first, RehearsedStep resumed, RehearsedStep second) {
  private static final int NAMES_MAX = 3;
  private static final double ROUNDING = 1e-3;
  private static final String UNSEEN =
      "The step depends on state that Muster does not see, as in native code, a library's globals"
          + " or another process. Keep that state in a Python object of the script, or derive it"
          + " from the step";

  /** Returns the objects that differ after both resumes in the same way. */
  List<String> objects() {
    return steady(RehearsedStep::objects).toList();
  }

  /** Returns the objects that differ between the two resumes. */
  Stream<String> unsteadyObjects() {
    return resumed.objects().keySet().stream()
        .filter(name -> !resumed.objects().get(name).equals(second.objects().get(name)));
  }

  /** Returns whether the step has another result, apart from these objects. */
  boolean exists(Set<String> ignored) {
    return hasOtherNumbers(first, resumed) || !ignored.containsAll(objects());
  }

  /** Returns whether only the last digits differ, and differently after each resume. */
  boolean isRounding() {
    double loss = parse(first.loss());
    return hasOtherNumbers(resumed, second)
        && first.batch().equals(resumed.batch())
        && first.random().equals(resumed.random())
        && Math.abs(parse(resumed.loss()) - loss) <= ROUNDING * Math.abs(loss);
  }

  /** Returns what differs first, where, and what to change. */
  String explanation(Set<String> ignored) {
    var objects = objects().stream().filter(name -> !ignored.contains(name)).toList();
    var variables = steady(RehearsedStep::variables).filter(resumed.variables()::containsKey);
    var hints =
        Stream.concat(
                objects.stream().map(name -> change(name, RehearsedStep::objects)),
                variables.map(name -> change(name, RehearsedStep::variables)))
            .limit(NAMES_MAX)
            .collect(Collectors.joining("; "));
    var place = first.line().isEmpty() ? "" : " (" + first.line() + ")";
    return "in step %d on rank %d%s, %s%s. %s"
        .formatted(
            first.step(),
            rank,
            place,
            subject().orElse("the script's own state differs"),
            hints.isEmpty() ? "" : ": " + hints,
            advice(!hints.isEmpty()));
  }

  private Optional<String> subject() {
    if (!hasOtherNumbers(first, resumed)) {
      return Optional.empty();
    }
    if (!first.batch().equals(resumed.batch())) {
      return Optional.of("the batch is not that of the first time");
    }
    if (!first.loss().equals(resumed.loss())) {
      return Optional.of("the loss is %s, and was %s".formatted(resumed.loss(), first.loss()));
    }
    return Stream.concat(first.weights().keySet().stream(), resumed.weights().keySet().stream())
        .filter(name -> !Objects.equals(first.weights().get(name), resumed.weights().get(name)))
        .findFirst()
        .map(name -> "the loss is the same, but the update of the weight " + name + " is not");
  }

  private String advice(boolean hasNames) {
    if (hasOtherNumbers(first, resumed) && !first.batch().equals(resumed.batch())) {
      return "Seed each shuffle and augmentation, and build an epoch's loader only from the epoch"
          + " and from values that a resume restores";
    }
    if (hasNames) {
      return "Keep that value in an attribute of an object that exists when training begins, or"
          + " pass the object to muster.stateless if training does not depend on it";
    }
    if (!first.random().equals(resumed.random())) {
      return "The default random number generators differ too: draw from them only within the"
          + " loop's steps, and not on another thread";
    }
    return first.loss().equals(resumed.loss())
        ? "The optimizer's state or settings differ. Return all of that state from its state_dict"
        : UNSEEN;
  }

  private Stream<String> steady(Function<RehearsedStep, Map<String, String>> values) {
    var before = values.apply(first);
    var now = values.apply(resumed);
    return before.keySet().stream()
        .filter(name -> !before.get(name).equals(now.get(name)))
        .filter(name -> Objects.equals(now.get(name), values.apply(second).get(name)));
  }

  private String change(String name, Function<RehearsedStep, Map<String, String>> values) {
    var before = values.apply(first).get(name);
    var now = values.apply(resumed).get(name);
    if (now == null) {
      return name + " has its initial value";
    }
    return before.startsWith("#") || now.startsWith("#")
        ? name + " differs"
        : "%s is %s, and was %s".formatted(name, now, before);
  }

  private static boolean hasOtherNumbers(RehearsedStep one, RehearsedStep other) {
    return !one.loss().equals(other.loss()) || !one.weights().equals(other.weights());
  }

  /** Python writes {@code nan} and {@code inf}. */
  private static double parse(String loss) {
    return loss.matches("-?[0-9].*") ? Double.parseDouble(loss) : Double.NaN;
  }
}
