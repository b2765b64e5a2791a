package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.Programs;
import dev.muster.suite.RoutineCases;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** On emulated GPUs, torchtitan has the weights that it has under torchrun after every step. */
@Timeout(Await.TEST_SECONDS)
@Tag("trainers")
class TorchtitanTest {
  private static final String NEWEST = "torchtitan";
  private static final String FORMER = "megatron"; // this set of libraries has torchtitan 0.4
  private static final Pattern LOSS = Pattern.compile("step: +(\\d+) +loss: +(\\d+\\.\\d+)");

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private final LargeTrainerRuns runs = new LargeTrainerRuns(muster, LOSS);

  private void use(String libraries, String recipe, int worldSize, int steps) throws Exception {
    var variables =
        Map.of(
            "PYTHONPATH",
            Torch.script("titan").toString(),
            "STEPS",
            "" + steps,
            "HF_HUB_OFFLINE",
            "1",
            "HF_HOME",
            runs.file("hf-home").toString());
    var line = "-m torchtitan.train --module recipes --config " + recipe;
    runs.use(libraries, variables, line, worldSize, steps);
  }

  @Test
  void givenHsdpAndPipeline_whenKilledAndStopped_thenItHasTheWeightsOfTorchrun() throws Exception {
    use(NEWEST, "hsdp_pp", 4, 18);
    runs.assertKillsAndStopAreExact(LargeTrainerRuns.EVERY_SECOND, 11, 5);
  }

  @Test
  void givenTheGuidesExample_whenRankIsKilled_thenTheRunPrintsWhatThePageShows() {
    EmulatedGpus.environment().forEach(muster::environment);
    muster.environment("PYTHON_EXEC", Libraries.python(NEWEST));
    muster.environment("PYTHONPATH", Torch.script("background").toString());
    muster.environment("HF_HUB_OFFLINE", "1");
    muster.environment("TORCHDYNAMO_DISABLE", "1"); // the emulator runs no Triton

    new GuideExample("torchtitan").assertPrintsWhatThePageShows(muster);
  }

  /** Only the checkpointer's saves make snapshots here. */
  @Test
  void givenCheckpointerOfZeroDotFour_whenKilledAndStopped_thenItsCheckpointsAreThoseOfTorchrun()
      throws Exception {
    use(FORMER, "with_checkpointer", 2, 24);
    runs.assertKillsAndStopAreExact(" -Dmuster.checkpoint.memory-every=100", 17, 7, 12);

    var own = runs.file("outputs/checkpoint");
    var stock = runs.file("torchrun/outputs/checkpoint");
    assertThat(own.toFile().list()).containsExactlyInAnyOrder(stock.toFile().list());
    var compare =
        List.of(
            Libraries.python("pytorch"),
            Torch.script("background/compare.py").toString(),
            own + "/step-24",
            stock + "/step-24");
    assertThat(Programs.output(compare, Await.LONG).orElseThrow()).contains("equal: True");
  }

  /** These recipes have no checkpointer. */
  @ParameterizedTest
  @RoutineCases(1)
  @CsvSource({"2, fsdp", "4, fsdp_tp"})
  void givenTwoHosts_whenKilledTenTimesAndOneIsLostAndStopped_thenItHasTheWeightsOfTorchrun(
      int worldSize, String recipe) throws Exception {
    use(NEWEST, recipe, worldSize, LargeTrainerRuns.STEPS_WITH_LOST_HOST);
    var flags = " --elastic --spares 0";
    runs.assertTenKillsLostHostAndStopAreExact(flags, 4, 6, 8, 10, 12, 14, 16, 18, 20, 22);
  }

  @Test
  void givenTwoHosts_whenOneIsLostAndAnotherJoins_thenItHasTheBatchesOfTorchrun() throws Exception {
    use(NEWEST, "fsdp_without_dropout", 2, LargeTrainerRuns.STEPS_WITH_LOST_HOST);
    runs.assertShrinksAndGrows(0.02); // in bfloat16, another batch changes a loss by more than 0.1
  }
}
