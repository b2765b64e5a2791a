package dev.muster.cli.console;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.console.AlternateScreen.Size;
import dev.muster.master.console.RunView;
import dev.muster.master.jmx.JobMXBean.RankRow;
import dev.muster.master.jmx.JobStatus;
import dev.muster.master.jmx.MasterSnapshot.NodeRow;
import dev.muster.protocol.run.Condition;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Outlook;
import dev.muster.protocol.run.Standing;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** What {@code muster top} shows and what its keys do, without a terminal. */
class TopScreenTest {
  private static final Size SMALL = new Size(80, 24);
  private static final String EVIL = "\u001b[2J\u001b]0;title\u0007 evil\r\nline";

  private final TopScreen screen = new TopScreen();
  private final RunView view = view(100);

  private static RunView view(int ranks) {
    var rows =
        IntStream.range(0, ranks)
            .mapToObj(i -> new RankRow(i, "n" + i / 8 + "/" + i, "n" + i / 8, 1000 + i, 70, 0))
            .toList();
    var job =
        new JobStatus(
            "RUNNING",
            EVIL,
            3,
            ranks,
            1,
            ranks,
            2,
            70,
            100,
            30,
            1.5,
            1e4,
            "tokens",
            1,
            0.4,
            Map.of("exit", 1L),
            3,
            null,
            64,
            5,
            "",
            rows,
            List.of(),
            Map.of(),
            List.of(),
            null,
            null,
            new Standing(Condition.TRAINING, 9, 70, 0.1, 1, 30, 1.5, 0, 0, 0, 0.9),
            new Outlook(false, false, true, true, true, 64, 0));
    var nodes = List.of(new NodeRow("n0", "h", "UN", 8, 8, 0.1, 1, EVIL));
    var events = List.of(new Event(0, "job.detail", EVIL, Map.of()));
    return new RunView(
        "r1",
        "ACTIVE",
        1,
        "h:1",
        0,
        "0.1",
        nodes,
        List.of(),
        job,
        null,
        0,
        0,
        Map.of("productive", 90.0, "start", 10.0),
        100,
        List.of(),
        events,
        List.of(new RunView.RankTime(1, Map.of("forward", 10.0, "backward", 20.0, "wait", 12.0))),
        List.of(),
        List.of(),
        0.9,
        "saved",
        "muster run --resume r1");
  }

  @Test
  void givenASmallTerminal_whenDrawn_thenAllFitsAndNothingMovesTheCursor() {
    for (var key : List.of(TopKeys.NONE, TopKeys.NEXT_LIST, TopKeys.NEXT_LIST)) {
      screen.pressed(key, view);
      var lines = screen.lines(view, SMALL);
      assertThat(lines).hasSizeLessThanOrEqualTo(24);
      assertThat(lines).allMatch(line -> line.length() <= 80 && line.matches("\\P{Cntrl}*"));
      assertThat(lines.getFirst())
          .isEqualTo("run r1  TRAINING  generation 3  step 70/100 (70.0 %)  left 30 s");
      assertThat(lines).anyMatch(line -> line.contains("goodput 90.0 %  start 10.0 %"));
    }
  }

  @Test
  void givenWhatAStepGoesOn_whenDrawn_thenOneSeesWhoWaitsForOthers() {
    assertThat(screen.lines(view, SMALL))
        .anyMatch(line -> line.matches("  +RANK .* OWN ms WAIT ms"))
        .anyMatch(line -> line.matches("> +0  n0/0 .* - +-"))
        .anyMatch(line -> line.matches("  +1  n0/1 .* 30 +12"));
  }

  @Test
  void givenManyRanks_whenTheUserGoesDown_thenTheChosenOneIsShown() {
    for (int i = 0; i < 12; i++) {
      screen.pressed(TopKeys.PAGE_DOWN, view);
      assertThat(screen.lines(view, SMALL)).filteredOn(line -> line.startsWith("> ")).hasSize(1);
    }
    assertThat(screen.lines(view, SMALL)).anyMatch(line -> line.startsWith(">   99  n12/99"));
  }

  @Test
  void givenAnOrder_whenAsked_thenItIsGivenOnlyAfterAYes() {
    screen.lines(view, SMALL);
    screen.pressed(TopKeys.DOWN, view);
    screen.lines(view, SMALL);
    assertThat(screen.pressed(TopKeys.KILL, view)).isEmpty();
    assertThat(screen.lines(view, SMALL).getLast())
        .startsWith(
            "y: yes. Kill rank 1? It costs the current step or, in a rollback, about 6 steps");
    assertThat(screen.pressed(TopKeys.DOWN, view)).isEmpty();
    assertThat(screen.pressed(TopKeys.YES, view)).as("to nothing").isEmpty();
    screen.pressed(TopKeys.UP, view);
    screen.pressed(TopKeys.KILL, view);
    assertThat(screen.pressed(TopKeys.YES, view)).contains(new TopScreen.Order("replace", "n0/1"));
    screen.pressed(TopKeys.NEXT_LIST, view);
    screen.pressed(TopKeys.DRAIN, view);
    assertThat(screen.pressed(TopKeys.YES, view)).contains(new TopScreen.Order("drain", "n0"));
    assertThat(screen.pressed(TopKeys.SAVE, view)).contains(new TopScreen.Order("save", ""));
    screen.pressed(TopKeys.QUIT, view);
    assertThat(screen.left()).isTrue();
  }

  @Test
  void givenAStack_whenItIsShown_thenItTakesThePlaceOfTheListUntilTheUserGoesBack() {
    screen.lines(view, SMALL);
    assertThat(screen.pressed(TopKeys.STACK, view)).contains(new TopScreen.Order("stack", "n0/0"));
    screen.shows("Current thread\n  at \u001b[2Jmain\n");
    assertThat(screen.lines(view, SMALL))
        .contains("> Current thread")
        .anyMatch(l -> l.contains("main"));
    assertThat(screen.pressed(TopKeys.KILL, view)).isEmpty();
    assertThat(screen.pressed(TopKeys.YES, view)).as("no rank is chosen").isEmpty();
    screen.pressed(TopKeys.QUIT, view);
    assertThat(screen.left()).as("q leads back first").isFalse();
    assertThat(screen.lines(view, SMALL)).anyMatch(line -> line.contains("n0/0"));
  }

  @Test
  void givenAPause_whenAsked_thenItWantsAYesAndItsEndDoesNot() {
    assertThat(screen.pressed(TopKeys.PAUSE, view)).isEmpty();
    assertThat(screen.pressed(TopKeys.YES, view)).contains(new TopScreen.Order("pause", ""));
  }

  @Test
  void givenKeysOfTerminals_whenRead_thenTheyAreKnown() {
    assertThat(TopKeys.of("\u001b[A")).isEqualTo(TopKeys.UP);
    assertThat(TopKeys.of("\u001bOB")).isEqualTo(TopKeys.DOWN);
    assertThat(TopKeys.of("q")).isEqualTo(TopKeys.QUIT);
    assertThat(TopKeys.of("Z")).isEqualTo(TopKeys.OTHER);
  }
}
