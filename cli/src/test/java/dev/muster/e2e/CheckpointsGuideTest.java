package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

@Timeout(Await.TEST_SECONDS)
@Tag("tasks")
class CheckpointsGuideTest {
  private static final String LINE =
      "muster run --name %s --elastic --nproc-per-node 2 --accept-changes %s train.py --lr 1e-5\n";

  @TempDir Path folder;

  @Test
  void givenFolder_whenTheGuideIsTyped_thenEachCommandDoesWhatItSays() throws Exception {
    var guide = new CheckpointsGuide(folder, "saved", List.of());
    guide.follow();

    var moved = "muster checkpoints rewind llama --to 12; mv saved moved\n";
    assertThat(guide.type(moved + LINE.formatted("llama", "--checkpoints moved")))
        .contains("step 13 of 2 at 1e-05")
        .doesNotContain("step 12 of");

    var copied =
        "mkdir -p other/runs; cp -a runs/wider other/runs; cp train.py other; cd other; ln -s 17"
            + " steps\n";
    assertThat(guide.type(copied + LINE.formatted("wider", "")))
        .contains("step 16 of 2 at 1e-05")
        .doesNotContain("step 15 of");
    assertThat(folder.resolve("other/runs/wider/checkpoints/step-17")).exists();
    assertThat(folder.resolve("runs/wider/checkpoints/step-17")).doesNotExist();
  }
}
