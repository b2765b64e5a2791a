package dev.muster.benchmarks.overhead;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.benchmarks.overhead.Round.Side;
import java.io.StringReader;
import java.util.Collections;
import java.util.List;
import javax.xml.xpath.XPathExpressionException;
import javax.xml.xpath.XPathFactory;
import org.junit.jupiter.api.Test;
import org.xml.sax.InputSource;

class PeersChartTest {
  private static PeerResult result(
      Contender contender, double step, double recovery, boolean equal) {
    var round =
        new Round(
            new Side(List.of(1.0), new Cpu(2, 0), Cpu.NONE),
            new Side(List.of(step), new Cpu(3, 0), Cpu.NONE),
            2);
    var run =
        new PeerResult.Run(
            12, List.of(round), 2_500_000_000L, new StepLog.Recovery(recovery, 5), equal);
    return new PeerResult(Workload.MLP_LOOP, contender, List.of(run));
  }

  private static double number(String svg, String path) throws XPathExpressionException {
    return Double.parseDouble(
        XPathFactory.newInstance()
            .newXPath()
            .evaluate(path, new InputSource(new StringReader(svg))));
  }

  @Test
  void pointsLieAtTheirTicksAlsoBelowZero() throws XPathExpressionException {
    var svg =
        PeersChart.svg(
            List.of(result(Contender.MUSTER, 0.9, 2, true), result(Contender.NVRX, 1.3, 8, true)));
    assertThat(number(svg, "//*[@cx][1]/@cx")).isEqualTo(number(svg, "//*[.='-10%']/@x"));
    assertThat(number(svg, "//*[@cx][2]/@cx")).isEqualTo(number(svg, "//*[.='30%']/@x"));
    assertThat(number(svg, "//*[@cx][2]/@cy")).isCloseTo(number(svg, "//*[.='8']/@y"), within(5.0));
    assertThat(svg).doesNotContain("NaN", "Infinity");
  }

  @Test
  void labelsOfEqualPointsDoNotOverlap() throws XPathExpressionException {
    var svg =
        PeersChart.svg(
            List.of(result(Contender.TORCHFT, 1.2, 6, true), result(Contender.NVRX, 1.2, 6, true)));
    assertThat(number(svg, "//*[.='torchft 6.0 s']/@y"))
        .isNotCloseTo(number(svg, "//*[.='NVRx 6.0 s']/@y"), within(13.0));
  }

  @Test
  void onlyDistantLabelsAreConnectedToTheirPoints() {
    var point = result(Contender.NVRX, 1.2, 6, true);
    assertThat(PeersChart.svg(List.of(point))).doesNotContain("dasharray");
    assertThat(PeersChart.svg(Collections.nCopies(8, point))).contains("dasharray");
  }

  @Test
  void wrongResultIsMarkedInChartAndRow() {
    var result = result(Contender.DLROVER, 1.2, 8, false);
    assertThat(PeersChart.svg(List.of(result))).contains("DLRover 8.0 s, other weights");
    assertThat(result.row())
        .isEqualToNormalizingWhitespace("DLRover 12.00 1.200 1.50 2.50 8.00 5 DIFFER");
  }
}
