package dev.muster.master.job.state;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.OverheadTime;
import dev.muster.protocol.TrainingTime;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.Test;

class TrainingFiguresTest {
  private final TrainingFigures figures = new TrainingFigures();

  private void report(String node, long generation, long elapsedNs, long checksNs) {
    var time = new TrainingTime(elapsedNs, new OverheadTime(0, checksNs, 0));
    figures.timed(
        new ToMaster.StepTimes(new NodeId(node), new Generation(generation), List.of(), time));
  }

  @Test
  void givenRepeatedAndLateReports_whenSummed_thenTheCostliestNodeOfEachGroupCountsOnce() {
    report("a", 1, 100, 3);
    report("a", 1, 200, 7);
    report("a", 1, 200, 7);
    report("b", 1, 200, 2);
    report("b", 2, 100, 1);
    report("a", 1, 300, 9);

    assertThat(figures.trainingTime()).isEqualTo(new TrainingTime(300, new OverheadTime(0, 8, 0)));
  }
}
