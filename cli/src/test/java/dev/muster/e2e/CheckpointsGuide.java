package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** Types every command of the guide "Working with checkpoints", with step 12 for step 12000. */
public final class CheckpointsGuide {
  private static final String PAGE = Manual.read("docs/guides/checkpoints.md");

  /** A link names the last step, because a file that the script reads is part of the job. */
  private static final String SCRIPT =
      """
      import copy, os, sys, time, torch, muster

      def train(run):
          torch.manual_seed(0)
          model = torch.nn.Linear(4, 1)
          ema = copy.deepcopy(model).requires_grad_(False)
          optimizer = torch.optim.AdamW(model.parameters(), float(sys.argv[2]))
          run.restore(model=model, ema=ema, optimizer=optimizer)
          parallel = torch.nn.parallel.DistributedDataParallel(model)
          for step in run.steps(int(os.readlink("steps"))):
              rate = optimizer.param_groups[0]["lr"]
              print(f"step {step + 1} of {run.world_size} at {rate}", flush=True)
              optimizer.zero_grad()
              parallel(torch.ones(4)).square().sum().backward()
              ema.weight.lerp_(model.weight.detach(), 0.5)
              optimizer.step()
              time.sleep(0.05)

      muster.elastic(train)
      """;

  private final Path folder;
  private final String location;
  private final String prelude;

  /**
   * Prepares the reader's folder.
   *
   * @param location the location of the first run's checkpoints
   * @param variables as NAME=VALUE
   */
  public CheckpointsGuide(Path folder, String location, List<String> variables) throws Exception {
    this.folder = folder;
    this.location = location;
    var launcher = Manual.HOME.resolve("muster");
    this.prelude =
        "muster() { '%s' \"$@\"; }\nexport PYTHON_EXEC=%s %s\n"
            .formatted(launcher, Libraries.frameworks(), String.join(" ", variables));
    Files.writeString(folder.resolve("train.py"), SCRIPT);
  }

  /** Returns the output of commands that must succeed. */
  public String type(String commands) throws Exception {
    return UserShell.type(folder, prelude + commands);
  }

  private String block(String heading, String language, int number) {
    var text = PAGE.split("# " + heading + "\n")[1].split("```" + language + "\n")[number];
    return text.split("```")[0]
        .replace("12000", "12")
        .replace("--checkpoints saved", "--checkpoints '" + location + "'");
  }

  private String commands(String heading) {
    return block(heading, "bash", 1);
  }

  /** Leaves the stopped run {@code llama}. */
  public void follow() throws Exception {
    assertThat(type("ln -s 12 steps\n" + commands("Working with checkpoints")))
        .contains("committed 12 steps");
    assertThat(type(commands("See what is saved"))).contains("step 12: valid", "step 12 is kept");
    assertThat(type(commands("Go back to a checkpoint"))).contains("continues after step 12");
    changeAndExport();

    assertThat(type("ln -sfn 15 steps\n" + commands("Start from any checkpoint")))
        .contains("step 13 of 2 at 0.0006", "committed 15 steps")
        .doesNotContain("step 12 of");
    assertThat(type(commands("Leave Muster"))).contains("model, ema, optimizer");
    assertThat(type(commands("Use another number of ranks"))).contains("step 13 of 4 at 0.0003");

    assertThat(type(commands("Clean up"))).contains("nothing was deleted");
    assertThat(folder.resolve("runs/warmer")).exists();
    type(commands("Clean up").replace("prune ", "prune --yes "));
    assertThat(folder.resolve("runs/warmer")).doesNotExist();
    assertThat(type("muster checkpoints list llama"))
        .containsPattern(" 12 .* marked to keep")
        .contains("from --lr 3e-4 to --lr 1e-4", "lr from 0.0001 to 5e-05");
  }

  private void changeAndExport() throws Exception {
    var evaluation =
        "import torch, safetensors.torch\nmodel = torch.nn.Linear(4, 1)\n"
            + block("Export a model", "python", 1)
            + "older = muster.checkpoint.read('llama', 'ema', step=12)\n"
            + "assert torch.equal(older['weight'],"
            + " safetensors.torch.load_file('ema.safetensors')['weight'])\n"
            + "assert not torch.equal(older['weight'], model.weight)\n";
    Files.writeString(folder.resolve("evaluate.py"), evaluation);
    var whileItTrains =
        """
        ln -sfn 1000000 steps
        (%s) > train.log 2>&1 &
        trap 'muster stop llama || true; wait; cat train.log' EXIT
        until grep -q 'step 15 of' train.log; do kill -0 $!; sleep 0.1; done
        %s%s$PYTHON_EXEC evaluate.py
        """
            .formatted(
                commands("Continue with a change"),
                block("Continue with a change", "bash", 2),
                commands("Export a model"));
    assertThat(type(whileItTrains)).contains("step 13 of 2 at 0.0001", "of 2 at 5e-05");
  }
}
