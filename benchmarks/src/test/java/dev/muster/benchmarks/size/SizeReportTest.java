package dev.muster.benchmarks.size;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;

/** The report and the table, for made-up results whose ratios are round. */
class SizeReportTest {
  private static final String RESULT =
      """
      command: ./muster bench size
         200 MB  link: 0.1000 s
         200 MB  one connection: 10.0000 s
         200 MB  snapshot: 0.0400 s
         200 MB  copy to the other host: 0.1000 s
         200 MB  checkpoint to disk: 1.0000 s
         200 MB  restore from disk: 1.0000 s
         200 MB  checkpoint to the bucket: 2.0000 s
         200 MB  restore from the bucket: 2.0000 s
         200 MB  host lost to first redone step: 10.4000 s
         200 MB  peak of /dev/shm in training: 4.0000 shares
         200 MB  peak of the host in a recovery: 11.0000 shares
        2000 MB  memory copy: 0.2000 s
        2000 MB  link: 1.0000 s
        2000 MB  disk write: 3.6000 s (O_DIRECT)
        2000 MB  one connection: 100.0000 s
        2000 MB  DCP save: 8.0000 s (torch_save, thread_count=4)
        2000 MB  snapshot: 0.2500 s
        2000 MB  copy to the other host: 2.0000 s
        2000 MB  checkpoint to disk: 9.0000 3.0000 4.0000 s
        2000 MB  restore from disk: 2.0000 s
        2000 MB  checkpoint to the bucket: 5.0000 s
        2000 MB  restore from the bucket: 20.0000 s
        2000 MB  host lost to first redone step: 13.1000 s
        2000 MB  peak of /dev/shm in training: 4.0000 shares
        2000 MB  peak of the host in a recovery: 6.5000 shares
      """;

  private static List<Samples> result(String laterLines) {
    return Samples.parse((RESULT + laterLines).lines().toList());
  }

  private static List<String> report(String laterLines) {
    return SizeReport.lines(result(laterLines)).stream()
        .map(line -> line.strip().replaceAll(" +", " "))
        .toList();
  }

  @Test
  void givenAResult_thenEachMedianIsComparedWithTheSlowestDeviceAndWithDcp() {
    assertThat(report(""))
        .contains(
            "checkpoint to disk 4.000 s (3.000 to 9.000) 250 MB/s; 90 % of the rate of the disk"
                + " write: met; 0.50 times DCP's time",
            "copy to the other host 2.000 s (2.000 to 2.000) 500 MB/s; 50 % of the rate of the"
                + " link: missed",
            "checkpoint to the bucket 5.000 s (5.000 to 5.000) 200 MB/s; 20.0 times one"
                + " connection's rate: met",
            "restore from the bucket 20.000 s (20.000 to 20.000) 50 MB/s; 5.0 times one"
                + " connection's rate: missed");
  }

  @Test
  void givenADeviceThatWasNotMeasured_thenNoVerdictIsGiven() {
    assertThat(report("")).contains("restore from disk 2.000 s (2.000 to 2.000) 500 MB/s");
  }

  @Test
  void givenTwoSizes_thenOnlyWhatGrowsFasterThanTheStateMisses() {
    assertThat(report(""))
        .containsSubsequence(
            "Growth, for 10.0 times the state",
            "link 10.0 times",
            "copy to the other host 20.0 times: missed",
            "checkpoint to disk 4.0 times: met",
            "peak of /dev/shm in training 10.0 times: met");
  }

  @Test
  void givenASectionThatWasMeasuredAgain_thenItsLaterLineCounts() {
    var later = Samples.line(2000, Figure.COPY, List.of(1.0, 1.25));
    assertThat(result(later).getLast().median(Figure.COPY)).isEqualTo(1.125);
  }

  @Test
  void givenAResult_thenTheTableScalesItsRatesAndLeavesFixedPartsAsTheyAre() {
    assertThat(LargeModels.lines(result("")))
        .contains(
            "| calculated, not measured | 8B | 70B | 70B, real nodes |",
            "| a node's share of the state | 24 GB | 212 GB | 212 GB |",
            "| host memory for snapshots and copies | 96 GB | 847 GB | 847 GB |",
            "| host memory at the peak of a recovery | 121 GB | 1,060 GB | 1,060 GB |",
            "| a snapshot blocks a step for | 0.8 s | 6.6 s | 0.0 s |",
            "| copy to another host | 48 s | 424 s | 53 s |",
            "| checkpoint to S3 | 24 s | 212 s | 125 s |",
            "| restore from S3 | 57 s | 498 s | 498 s |",
            "| steps lost with a host, on average | 86 steps | 93 steps | 12 steps |",
            "| from the loss of a host until training resumes | 82 s | 645 s | 92 s |",
            "| the same until the next new step | 169 s | 1,394 s | 192 s |");
  }

  @Test
  void givenARecoveryThatAFixedWaitDominates_thenItStillGrowsAsACopyDoes() {
    var flat = result(Samples.line(2000, Figure.HOST_LOSS_FIRST_STEP, List.of(10.4)));
    assertThat(LargeModels.lines(flat))
        .contains("| from the loss of a host until training resumes | 56 s | 432 s | 63 s |");
  }

  @Test
  void givenOneSize_thenThereIsNoTable() {
    assertThat(LargeModels.lines(result("").subList(0, 1)))
        .singleElement()
        .asString()
        .contains("at two sizes");
  }
}
