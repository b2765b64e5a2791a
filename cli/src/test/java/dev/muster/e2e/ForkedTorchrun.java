package dev.muster.e2e;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.regex.Pattern;

/**
 * Runs a script as torchrun does, in forks of an interpreter that has imported its libraries. The
 * interpreter stays for later tests of this JVM. {@link WarmStartTest} compares it with torchrun.
 */
final class ForkedTorchrun {
  private static final Path SERVER =
      Path.of("src/test/resources/torchrun/forked_torchrun.py").toAbsolutePath();
  private static final int SERVERS_MAX = 2; // each takes up to 1 GB

  /** Variables that the loader or a library reads at an import. */
  private static final Pattern OF_IMPORTS =
      Pattern.compile("PATH|(LD|OMP|TORCH|DS|CUDA|GPU_EMULATOR|HF_HUB)\\w+");

  private static final SequencedMap<Kind, Process> SERVERS = new LinkedHashMap<>();

  private record Kind(String python, List<String> modules, Map<String, String> environment) {}

  private ForkedTorchrun() {}

  /** Returns whether all ranks have exited with 0. Their output goes to the log. */
  static synchronized boolean run(
      Imports imports, Map<String, String> environment, int ranks, List<String> command, Path log)
      throws IOException {
    var python = environment.get("PYTHON_EXEC");
    var ofImports = new HashMap<>(environment);
    ofImports.keySet().removeIf(OF_IMPORTS.asMatchPredicate().negate());
    var kind = new Kind(python, imports.libraries(python), ofImports);
    var server = SERVERS.containsKey(kind) ? SERVERS.remove(kind) : start(kind);
    var request =
        Map.of("environment", environment, "ranks", ranks, "command", command, "log", "" + log);
    server.outputWriter().write(new ObjectMapper().writeValueAsString(request) + "\n");
    server.outputWriter().flush();
    var answers = server.inputReader();
    if (!Await.that(Await.LONG, () -> answers.ready() || !server.isAlive()) || !server.isAlive()) {
      server.descendants().forEach(ProcessHandle::destroyForcibly);
      server.destroyForcibly();
      return false;
    }
    SERVERS.putLast(kind, server);
    if (SERVERS.size() > SERVERS_MAX) {
      SERVERS.pollFirstEntry().getValue().getOutputStream().close();
    }
    return "0".equals(answers.readLine());
  }

  /** The server ends with its input, so also with this JVM. */
  private static Process start(Kind kind) throws IOException {
    var words = new ArrayList<>(List.of(kind.python(), "-u", SERVER.toString()));
    words.addAll(kind.modules());
    var builder = new ProcessBuilder(words).redirectError(ProcessBuilder.Redirect.INHERIT);
    builder.environment().putAll(kind.environment());
    return builder.start();
  }
}
