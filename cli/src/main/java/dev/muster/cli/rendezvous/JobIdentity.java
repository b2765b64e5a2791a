package dev.muster.cli.rendezvous;

import dev.muster.protocol.job.JavaClass;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.job.ScriptStart;
import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.topology.SmallerMeshes;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * The settings that say what is trained, as opposed to where and how. Sizes, timeouts, the
 * environment and the paths of interpreters may differ between nodes and attempts. Pure.
 */
public final class JobIdentity {
  private static final Set<String> LAUNCH_SETTINGS =
      Set.of(
          ScriptStart.PRELOAD,
          ScriptStart.MACROS,
          ScriptStart.VIRTUAL_LOCAL_RANK,
          SmallerMeshes.SETTING);

  private static final String COMMAND = "command";
  private static final String SETTINGS = "muster.worker.settings.";
  private static final String UNSET = "(not set)";
  private static final String OPTION = " (?='?--?[A-Za-z]|[^ =]+=)";

  private JobIdentity() {}

  /** Returns the identity of a job, by the names that a user knows its settings by. */
  public static Map<String, String> of(JobSpec job) {
    var worker = job.worker();
    var identity = new TreeMap<String, String>();
    worker
        .settings()
        .forEach((key, value) -> {
          if (!LAUNCH_SETTINGS.contains(key)) {
            identity.put(SETTINGS + key, value);
          }
        });
    identity.put(COMMAND, command(worker.command()));
    identity.put("mode", !worker.managed() ? "plain" : worker.ownGroups() ? "elastic" : "managed");
    identity.put("seed", "" + job.seed());
    identity.put("steps", "" + job.steps());
    identity.put("muster.data.range-size", "" + job.data().rangeSize());
    return identity;
  }

  private static String command(List<String> command) {
    var words = new ArrayList<>(JavaClass.of(command).map(JavaClass::call).orElse(command));
    if (words.isEmpty()) {
      return "(the built-in trainer)";
    }
    boolean unbuffered = words.size() > 2 && words.get(1).equals("-u");
    boolean script = unbuffered && (words.get(2).endsWith(".py") || words.get(2).equals("-m"));
    if (script || words.getFirst().matches("(.*/)?python[0-9.]*")) {
      words.subList(0, unbuffered ? 2 : 1).clear();
      words.addFirst("python");
    }
    return words.stream().map(ShellLine::quoted).collect(Collectors.joining(" "));
  }

  /** Returns an indented pair of lines for each setting that differs; empty for the same job. */
  public static String difference(Map<String, String> stored, Map<String, String> given) {
    return differing(stored, given).stream()
        .map(key ->
            "\n  %s\n    the run:   %s\n    this line: %s"
                .formatted(key, stored.getOrDefault(key, UNSET), given.getOrDefault(key, UNSET)))
        .collect(Collectors.joining());
  }

  /**
   * How a line's job differs from that of its run.
   *
   * @param text the change in words
   * @param isOfArguments the program is the same, and gets other arguments
   */
  public record Change(String text, boolean isOfArguments) {}

  /**
   * Returns the change, if the run could continue with it; nothing for the same job, and for a job
   * with another seed, mode, mesh or order of the data.
   */
  public static Optional<Change> change(Map<String, String> stored, JobSpec line) {
    var given = of(line);
    var keys = differing(stored, given);
    if (keys.isEmpty() || !keys.stream().allMatch(JobIdentity::mayChange)) {
      return Optional.empty();
    }
    var words = line.worker().command();
    int first = Revision.firstArgument(words);
    var program = first < 0 ? null : command(words.subList(0, first));
    var former = stored.getOrDefault(COMMAND, "");
    if (keys.equals(Set.of(COMMAND))
        && program != null
        && (former + " ").startsWith(program + " ")) {
      var text =
          ofArguments(
              former.substring(program.length()), given.get(COMMAND).substring(program.length()));
      return Optional.of(new Change(text, true));
    }
    var each =
        keys.stream()
            .map(key ->
                "%s changes from %s to %s"
                    .formatted(
                        key, stored.getOrDefault(key, UNSET), given.getOrDefault(key, UNSET)));
    return Optional.of(new Change(each.collect(Collectors.joining("; ")), false));
  }

  private static boolean mayChange(String key) {
    return key.equals(COMMAND)
        || key.equals("steps")
        || key.startsWith(SETTINGS) && !Revision.FIXED.contains(key.substring(SETTINGS.length()));
  }

  /** Returns the change of a program's arguments in words, without the options that both have. */
  public static String ofArguments(String former, String now) {
    var gone = new ArrayList<>(List.of(former.strip().split(OPTION)));
    var added = new ArrayList<>(List.of(now.strip().split(OPTION)));
    List.copyOf(added).stream().filter(gone::remove).forEach(added::remove);
    var before = String.join(" ", gone).strip();
    var after = String.join(" ", added).strip();
    if (before.isEmpty() || after.isEmpty()) {
      return !after.isEmpty()
          ? "the arguments now have " + after
          : !before.isEmpty()
              ? "the arguments no longer have " + before
              : "the arguments are in another order";
    }
    return "the arguments change from %s to %s".formatted(before, after);
  }

  private static Set<String> differing(Map<String, String> stored, Map<String, String> given) {
    var keys = new TreeSet<>(stored.keySet());
    keys.addAll(given.keySet());
    keys.removeIf(
        key -> stored.containsKey(key) && SealedRecord.matches(stored.get(key), given.get(key)));
    return keys;
  }

  /** Returns why a line with this name and job does not belong to the recorded run. */
  public static Optional<String> refusal(RunRecord record, String name, Map<String, String> job) {
    if (!record.name().equals(name)) {
      return Optional.of(
          "the checkpoint location belongs to the run %s; use --name %1$s to resume it, or choose"
                  .formatted(record.name())
              + " other --checkpoints; --from begins a new run with one of its checkpoints");
    }
    return Optional.of(difference(record.job(), job))
        .filter(difference -> !difference.isEmpty())
        .map(difference ->
            "the run %s is a different job; repeat its line, or choose another --name and other"
                    .formatted(name)
                + " --checkpoints"
                + difference);
  }
}
