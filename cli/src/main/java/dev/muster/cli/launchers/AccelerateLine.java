package dev.muster.cli.launchers;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * A line of {@code accelerate launch}. Its flags, configuration files and variables change with
 * each release, so the installed Accelerate reads the line, in {@code read_accelerate.py}.
 */
final class AccelerateLine implements Launcher {
  private static final Pattern MARKS =
      Pattern.compile(
          "--(config-file|cpu|tpu|multi-gpu|gpu-ids|mixed-precision|machine-rank|same-network"
              + "|num-(processes|machines|cpu-threads-per-process)|main-process-(ip|port)"
              + "|use-(fsdp|deepspeed|megatron-lm)|(fsdp|dynamo)-.+)");

  private static final Pattern SWITCHES =
      Pattern.compile(
          "-[mq]|--(module|no-python|quiet|debug|cpu|tpu|multi-gpu|same-network|downcast-bf16"
              + "|enable-cpu-affinity|(no-)?tpu-cluster|tpu-use-sudo|(dynamo-|fp8-)?use-.+)");

  private final Map<String, String> environment;

  AccelerateLine(Map<String, String> environment) {
    this.environment = environment;
  }

  @Override
  public List<String> program() {
    return List.of("accelerate", "launch");
  }

  @Override
  public boolean isMarkedBy(String flag) {
    return MARKS.matcher(flag).matches();
  }

  @Override
  public boolean claims(String flag) {
    return Set.of("-m", Launch.MODULE, Launch.NO_PYTHON).contains(flag);
  }

  @Override
  public boolean takesValue(String flag) {
    return !SWITCHES.matcher(flag).matches();
  }

  @Override
  public Launch read(Request request) {
    var answer =
        new PythonReader("Accelerate", "read_accelerate.py", environment)
            .ask(request, "" + request.ranks());
    var launch = new Launch();
    answer.get("flags").forEachEntry((name, value) -> launch.flags.put(name, value.textValue()));
    answer
        .get("environment")
        .forEachEntry((name, value) -> launch.environment.put(name, value.asText()));
    answer.get("notes").forEach(note -> launch.notes.add(note.asText()));
    launch.ranksTyped = answer.get("ranks_typed").asBoolean();
    var words = request.words();
    launch.command.add(answer.get("script").asText());
    launch.command.addAll(
        words.subList(words.size() - answer.get("arguments").asInt(), words.size()));
    return launch;
  }
}
