package dev.muster.protocol.job;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class RevisionTest {
  private static final Revision NEW = new Revision(1, List.of("a b", "$c"), Map.of());

  private static JobSpec.WorkerSpec worker(String command) {
    var words = command.isEmpty() ? List.<String>of() : List.of(command.split(" "));
    return SpecFixtures.cpuWorker(true, words, Map.of(), Map.of("mesh", "dp", "kept", "1"), 1);
  }

  private static JobSpec.WorkerSpec revised(Revision revision, String command)
      throws JobSpecException {
    var job = JobSpecReader.read(List.of(), Map.of()).job();
    return revision.applyTo(job.with(worker(command))).worker();
  }

  @ParameterizedTest
  @CsvSource({
    "/usr/bin/python3 -u train.py --config x.py, /usr/bin/python3 -u train.py",
    "python -X faulthandler -m my.train -m 3, python -X faulthandler -m my.train",
    "uv run python train, uv run python train",
    "bash run.sh 3, bash run.sh",
    "./train.py --lr 1, ./train.py",
    "muster:java lib.jar my.Main old, muster:java lib.jar my.Main"
  })
  void givenCommand_whenRevised_thenOnlyItsArgumentsAreReplaced(String command, String program)
      throws JobSpecException {
    assertThat(NEW.objection(worker(command))).isEmpty();
    assertThat(revised(NEW, command).command())
        .containsExactly((program.replace(' ', ',') + ",a b,$c").split(","));
  }

  @Test
  void givenLaterRevision_whenItNamesOnlySettings_thenArgumentsAndOtherSettingsStay()
      throws JobSpecException {
    var later = NEW.next(2, null, Map.of("x", "1")).next(3, null, Map.of("y", "2"));
    var worker = revised(later, "train");
    assertThat(worker.command()).containsExactly("train", "a b", "$c");
    assertThat(worker.settings()).containsOnlyKeys("mesh", "kept", "x", "y");
    assertThat(worker.environment()).containsEntry(Revision.VARIABLE, "3");
  }

  @Test
  void givenChangeThatCannotApply_whenChecked_thenTheReasonIsGiven() {
    assertThat(NEW.objection(worker("")).orElseThrow()).contains("takes no arguments");
    assertThat(NEW.objection(worker("java -cp a.jar Main")).orElseThrow()).contains("not clear");
    assertThat(new Revision(1, null, Map.of("mesh", "tp")).objection(worker("x")).orElseThrow())
        .contains("mesh cannot change");
  }
}
