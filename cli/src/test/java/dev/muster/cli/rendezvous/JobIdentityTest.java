package dev.muster.cli.rendezvous;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.job.JobSpecReader;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class JobIdentityTest {
  private static Map<String, String> identity(Map<String, String> keys, String... command)
      throws JobSpecException {
    return JobIdentity.of(job(keys, command));
  }

  private static JobSpec job(Map<String, String> keys, String... command) throws JobSpecException {
    var all = new HashMap<>(keys);
    all.put("muster.worker.command", JobSpecReader.list(List.of(command)));
    return JobSpecReader.read(List.of(), all).job();
  }

  @Test
  void givenAnotherLine_thenOnlyOtherArgumentsNeedNoConsent() throws JobSpecException {
    var stored = identity(Map.of(), "python3", "train.py", "--lr", "1", "--fast");

    assertThat(
            JobIdentity.change(stored, job(Map.of(), "python3", "train.py", "--fast", "--lr", "2")))
        .contains(new JobIdentity.Change("the arguments change from --lr 1 to --lr 2", true));
    assertThat(JobIdentity.change(stored, job(Map.of(), "python3", "train.py2", "--lr", "1")))
        .map(JobIdentity.Change::isOfArguments)
        .contains(false);
    assertThat(
            JobIdentity.change(stored, job(Map.of("muster.job.seed", "9"), "python3", "train.py")))
        .isEmpty();
  }

  @Test
  void givenAnotherSizeInterpreterAndEnvironment_thenItIsTheSameJob() throws JobSpecException {
    var elsewhere =
        Map.of(
            "muster.job.workers", "16",
            "muster.agents.ranks", "8",
            "muster.agents.count", "2",
            "muster.job.stop-within", "100s",
            "muster.worker.settings.preload", "false",
            "muster.worker.environment.PYTHONPATH", "/lib");
    assertThat(identity(elsewhere, "/opt/env/bin/interpreter", "-u", "train.py", "--lr", "1"))
        .isEqualTo(identity(Map.of(), "python3.12", "train.py", "--lr", "1"));
  }

  @Test
  void givenOtherArgumentsOrSettings_thenEachDifferenceIsNamed() throws JobSpecException {
    var stored = identity(Map.of(), "python3", "-u", "train.py", "a b");
    var given =
        identity(Map.of("muster.worker.settings.mesh", "dp"), "python3", "train.py", "a", "b");
    assertThat(JobIdentity.difference(stored, given).lines().map(String::strip))
        .containsExactly(
            "",
            "command",
            "the run:   python train.py 'a b'",
            "this line: python train.py a b",
            "muster.worker.settings.mesh",
            "the run:   (not set)",
            "this line: dp");
  }
}
