package dev.muster.master.scheduler;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import dev.muster.master.supply.SchedulerListing.Delay;
import dev.muster.master.supply.SchedulerOrder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Covers what the test cluster's Slurm lacks. SlurmReplacementTest uses a real Slurm. */
class SlurmSchedulerTest {
  private static final SchedulerOrder SUBMIT = new SchedulerOrder.Submit(false, List.of(), "");

  @TempDir private Path folder;
  private final Map<String, String> environment = new HashMap<>();
  private final List<String> calls = new ArrayList<>();
  private String switchType = "(null)";
  private String reason = "None";

  private String answer(List<String> command, String input) throws IOException {
    var line = String.join(" ", command);
    calls.add(line);
    if (line.contains("--gres=gpu") && input.contains("--gpus-per-node")) { // as slurm_opt.c
      throw new IOException("--gpus-per-node and --gres=gpu are mutually exclusive.");
    }
    if (line.contains("--jobs=5_3")) {
      return "6|RUNNING|None|a,b||a|1:30:00|p|||(null)|gres/gpu:8|(null)";
    }
    return switch (command.getFirst()) {
      case "squeue" -> "7|PENDING|" + reason + "|||n/a|4:00:00|p|||(null)|gres/gpu:8|(null)";
      case "scontrol" -> "SuspendTime = 1\nSwitchType              = " + switchType + "\n";
      default -> "7";
    };
  }

  private SlurmScheduler scheduler() throws IOException {
    var script = Files.writeString(folder.resolve("job.sh"), "#SBATCH --gpus-per-node=8\nsrun\n");
    Map.of("FIRST_JOB", "5_3", "SCRIPT", script, "NODES", 2, "LAUNCH", "6.0", "REQUESTS", "j+6")
        .forEach((name, value) -> environment.put("MUSTER_SLURM_" + name, "" + value));
    return new SlurmScheduler(
        environment,
        users ->
            new SlurmClients(users) {
              @Override
              String run(List<String> command, Map<String, String> more, String input)
                  throws IOException {
                return answer(command, input);
              }
            });
  }

  @Test
  void givenGpusPerNodeInTheScript_thenTheRequestNamesThemOnce() throws IOException {
    assertThat(scheduler().obey(SUBMIT)).isEqualTo("job 7");
    assertThat(calls.getLast()).contains("--gres=gpu:8");
  }

  @Test
  void givenHeldSpare_whenReleased_thenItHasOnlyTheTimeThatIsLeft() throws IOException {
    scheduler().obey(new SchedulerOrder.Release("job 7", List.of(), ""));
    assertThat(calls).endsWith("scontrol update JobId=7 TimeLimit=1:30:00", "scontrol release 7");
  }

  @ParameterizedTest
  @CsvSource({"switch/hpe_slingshot, NCCL_NET, Socket", "switch/nvidia_imex, NCCL_MNNVL_ENABLE, 0"})
  void givenFabricOfOneJob_thenNothingIsSubmittedUnlessNcclAvoidsIt(
      String type, String variable, String value) throws IOException {
    switchType = type;
    assertThatIOException()
        .isThrownBy(() -> scheduler().obey(SUBMIT))
        .withMessageContainingAll(type, "--spare-nodes", variable + "=" + value);
    assertThat(calls).noneMatch(call -> call.startsWith("sbatch"));
    environment.put(variable, value);
    assertThat(scheduler().obey(SUBMIT)).isEqualTo("job 7");
  }

  @ParameterizedTest
  @CsvSource({
    "Priority, false",
    "AssocGrpGRES, true",
    "AssocGrpCPURunMinutesLimit, true",
    "QOSMaxNodePerUserLimit, true",
    "MaxGRESPerAccount, true",
    "QOSMaxJobsPerUserLimit, false",
    "AssocGrpCPUMinutesLimit, false",
    "QOSMaxGRESPerJob, false"
  })
  void givenReason_thenItIsQuotaOnlyIfFewerNodesWouldHelp(String words, boolean isQuota)
      throws IOException {
    reason = words;
    assertThat(scheduler().list().requests().getFirst().delay())
        .isEqualTo(new Delay(words, isQuota));
  }
}
