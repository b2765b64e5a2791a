package dev.muster.benchmarks.command;

import dev.muster.benchmarks.overhead.Testbed;
import dev.muster.cli.UserError;
import dev.muster.cli.process.Programs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import picocli.CommandLine.Model.CommandSpec;

/** The beginning and the end that {@code bench overhead} and {@code bench peers} share. */
record TestbedRun(Testbed testbed, ResultFile file, ScratchFolder scratch) {
  private static final String VERSIONS =
      """
      import importlib.metadata as m, importlib.util as u
      names = ['torch', *filter(u.find_spec, ['transformers', 'accelerate', 'lightning'])]
      print(', '.join(f'{name} {m.version(name)}' for name in names))
      """;

  /** Checks what the jobs need, and prints what they run on. */
  static TestbedRun begin(CommandSpec spec, LauncherOptions launchers) throws IOException {
    var python = launchers.python();
    final var versions =
        Programs.output(List.of(python, "-c", VERSIONS))
            .orElseThrow(
                () -> UserError.usage(python + " has no PyTorch; name another with --python"));
    if (!Testbed.canIsolate()) {
      throw UserError.usage(
          "cannot give each job its own network, processes and /dev/shm; install util-linux and"
              + " iproute2, and run where `unshare --map-root-user --net true` succeeds");
    }
    var file = new ResultFile(spec);
    file.sayCommand();
    Machine.lines().forEach(file::say);
    file.say(versions.strip() + "; gloo, 2 ranks, AdamW");
    var scratch = ScratchFolder.in(Files.createDirectories(Path.of("runs")).toAbsolutePath());
    return new TestbedRun(new Testbed(python, launchers.muster(), scratch.path()), file, scratch);
  }

  /** Saves the output in {@code results}, unless that is null. */
  void end(Path results, boolean keepsLogs) throws IOException {
    file.keep(results);
    if (keepsLogs) {
      file.say("the logs of the jobs are in " + scratch.path());
    } else {
      scratch.close();
    }
  }
}
