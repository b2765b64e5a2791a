package dev.muster.cli.check;

import dev.muster.cli.Version;
import dev.muster.cli.process.Programs;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * The file that a user sends with a problem. Apart from a rehearsal's output, it has no argument of
 * the script, and no secret.
 */
final class CheckReport {
  private static final String RELEVANT = "(NCCL|RCCL|CUDA|HIP|ROCR|TORCH|PYTORCH|GLOO|FI|UCX)_.*";
  private static final String SECRET = ".*(TOKEN|SECRET|PASS|CREDENTIAL|_KEY).*";
  private static final List<List<String>> COMMANDS =
      List.of(
          List.of("uname", "-srm"),
          List.of("nvidia-smi", "--query-gpu=name,driver_version,compute_mode", "--format=csv"),
          List.of("nvidia-smi", "topo", "-m"));

  private CheckReport() {}

  static List<String> lines(
      List<Finding> findings, Map<String, String> environment, String runOutput) {
    var lines = new ArrayList<String>();
    lines.add("muster " + Version.text() + Version.commit().map(", commit "::concat).orElse(""));
    lines.add("\n## findings");
    lines.addAll(CheckTable.lines(findings));
    lines.add("\n## variables");
    new TreeMap<>(environment)
        .forEach((name, value) -> {
          if (name.matches(RELEVANT) && !name.matches(SECRET)) {
            lines.add(name + "=" + value);
          }
        });
    for (var command : COMMANDS) {
      Programs.output(command)
          .ifPresent(
              text -> lines.add("\n## " + String.join(" ", command) + "\n" + text.stripTrailing()));
    }
    if (!runOutput.isEmpty()) {
      lines.add("\n## output of the run\n" + runOutput.stripTrailing());
    }
    return lines;
  }
}
