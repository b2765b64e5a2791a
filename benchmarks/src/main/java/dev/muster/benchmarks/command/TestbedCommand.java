package dev.muster.benchmarks.command;

import dev.muster.benchmarks.harness.BenchmarkCommand;
import dev.muster.benchmarks.harness.Python;
import dev.muster.benchmarks.overhead.Testbed;
import dev.muster.cli.UserError;
import java.io.IOException;
import picocli.CommandLine.Mixin;

/** What {@code bench overhead} and {@code bench peers} share. */
abstract class TestbedCommand extends BenchmarkCommand {
  private static final String VERSIONS =
      """
      import importlib.metadata as m, importlib.util as u
      optional = ['transformers', 'accelerate', 'lightning', 'deepspeed']
      names = ['torch', *filter(u.find_spec, optional)]
      print(', '.join(f'{name} {m.version(name)}' for name in names))
      """;

  @Mixin private LauncherOptions launchers;

  /** Checks what the jobs need, and prints what they run on. */
  final Testbed openTestbed() throws IOException {
    var versions = Python.ask(launchers.python(), VERSIONS, "PyTorch");
    if (!Testbed.canIsolate()) {
      throw UserError.usage(
          "cannot give each job its own network, processes and /dev/shm; install util-linux and"
              + " iproute2, and run where `unshare --map-root-user --net true` succeeds");
    }
    sayHeading();
    say(versions + "; gloo, 2 ranks, AdamW");
    return new Testbed(launchers.python(), launchers.muster(), scratch());
  }
}
