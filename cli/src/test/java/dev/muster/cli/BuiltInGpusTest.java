package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.job.JobSpecReader;
import java.util.HashMap;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class BuiltInGpusTest {
  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          8 |           |                        | auto | 4 | NCCL sums its gradients
          2 |           |                        | auto | 2 | NCCL sums its gradients
          1 |           |                        | off  | 4 | at least two ranks
          0 |           |                        | off  | 4 |
          2 |           | job.workers=3          | off  | 3 | there are 2 for 3 ranks
          8 |           | worker.gpus=off        | off  | 4 |
          8 |           | worker.settings.zero=1 | off  | 4 | the setting zero
          2 | no NCCL 2 |                        | off  | 4 | not used: no NCCL 2
          """)
  void givenGpus_whenTheJobIsChosen_thenItUsesThemOrSaysWhyNot(
      int gpus, String missing, String setting, String mode, int workers, String note)
      throws Exception {
    var settings = new HashMap<String, String>();
    if (setting != null) {
      settings.put("muster." + setting.split("=")[0], setting.split("=")[1]);
    }
    var host = new BuiltInGpus(gpus, () -> Optional.ofNullable(missing));

    host.choose(JobSpecReader.read(List.of(), settings), settings::containsKey, settings);

    var chosen = JobSpecReader.read(List.of(), settings);
    assertThat(chosen.job().worker().gpus().word()).isEqualTo(mode);
    assertThat(chosen.job().workers()).isEqualTo(workers);
    if (note == null) {
      assertThat(host.noteOn(chosen)).isEmpty();
    } else {
      assertThat(host.noteOn(chosen)).get().asString().contains(note);
    }
  }
}
