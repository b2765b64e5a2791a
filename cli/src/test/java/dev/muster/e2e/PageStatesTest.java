package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.e2e.LoggedRun.Level;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** What the page of a real run says in Chromium, in each condition. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class PageStatesTest {
  private static final Path PICTURES = Path.of("target", "console-page");

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private static Browser open(LoggedRun run) throws Exception {
    var url = run.console().url();
    var page = Browser.open(Browser.find().orElseThrow(), url.substring(0, url.indexOf('#')));
    page.await("#away", "needs the run's token");
    page.value("location.href = '" + url + "'");
    return page;
  }

  private static String click(Browser page, String act, String answer) throws Exception {
    page.await("button[data-act=" + act + "]", ".");
    page.click("button[data-act=" + act + "]");
    var text = page.await("#more pre", "\\S");
    assertThat(text).containsPattern(answer);
    page.click("#more form button");
    return text;
  }

  @Test
  void givenWrappedLoop_whenItIsDisturbed_thenThePageSaysWhatHappens() throws Exception {
    var run = new LoggedRun(muster, Level.FROM_MEMORY, 100_000);
    Files.createFile(run.file("hold-30"));
    run.start();
    try (var page = open(run)) {
      page.await("h1", "No step for \\d+ s, after step 29");
      assertThat(page.text(".answers")).contains("s ago").doesNotContain("/s");
      assertThat(click(page, "stack", "make_step")).matches("(?s)[^\n]*\n[^\n]* in make_step\n.*");
      assertThat(run.command().output()).doesNotContain("in make_step");
      Files.delete(run.file("hold-30"));
      page.await("h1", "Training: step");
      page.await(".answers", "steps/s.*Loss\\d\\.\\d");
      click(page, "save", "[Ss]tep \\d+ .*" + run.file("saved"));
      page.await(".answers", "Checkpointstep [\\d,]+ In " + run.file("saved"));

      Files.createFile(run.file("hold-start"));
      click(page, "replace", "Rank 0 ");
      page.await("h1", "Recovering for \\d+ s, after step [1-9]");
      Files.delete(run.file("hold-start"));
      page.await("#recoveries", "steps redone: \\d+.*requested by an operator; rank 0 ");

      click(page, "pause", "pauses");
      page.await("h1", "Paused for \\d+ s");
      assertThat(page.text(".acts")).doesNotContain("Save");
      click(page, "resume", "resumes");
      page.await("h1", "Training: step");
      page.await("#time", "paused by an operator");

      freezeMaster(run, page);
      page.picture(PICTURES.resolve("training.png"), 1200, "light");
      page.click("button[data-act=stop]");
      assertThat(run.command().awaitExit()).isEqualTo(130);
      page.await("h1", "Stopped: ");
      assertThat(page.text("#now"))
          .contains("Checkpointstep " + run.command().awaitResult().checkpointStep());
      assertThat(page.text("#parts")).doesNotContain("just now", "Stop…");
      assertFitsTelephone(page, "stopped.png");
      assertContinues(run, page.text("#now code"));
    }
  }

  private static void freezeMaster(LoggedRun run, Browser page) throws Exception {
    long master = run.command().masterPid();
    ProcessTable.signal(master, "STOP");
    try {
      page.await("#away:not([hidden])", "Not answering for \\d+ s");
      assertThat(page.value("getComputedStyle(document.querySelector('.acts button')).visibility"))
          .isEqualTo("hidden");
    } finally {
      ProcessTable.signal(master, "CONT");
    }
    page.await("#away[hidden]", ".");
    page.await("button[data-act=pause]", ".");
  }

  private static void assertFitsTelephone(Browser page, String picture) throws Exception {
    page.value("document.getElementById('more').close()");
    page.picture(PICTURES.resolve(picture), 400, "light");
    assertThat(
            page.value(
                "[document.documentElement, ...document.querySelectorAll('.scroll')]"
                    + ".filter(box => box.scrollWidth > box.clientWidth).length"))
        .as("boxes that scroll sideways")
        .isEqualTo("0");
  }

  private void assertContinues(LoggedRun run, String advice) throws Exception {
    long last = run.logged().getLast().number();
    var words = advice.substring(advice.indexOf(" run ") + 1).split(" ");
    var again = muster.command(run.command().folder(), words);
    again.await(
        "the next step", () -> run.logged().stream().filter(it -> it.number() > last).findAny());
    MarkedLoop.stop(again);
  }

  @Test
  void givenLossThatIsNotFinite_whenTheRunSucceeds_thenThePageSaysBoth() throws Exception {
    var run = new LoggedRun(muster, Level.IN_PLACE, 60);
    Files.createFile(run.file("nan-17"));
    Files.createFile(run.file("hold-55"));
    run.start();
    try (var page = open(run)) {
      page.await("h1", "Loss not finite since step 17 No step for \\d+ s, after step 54");
      Files.delete(run.file("hold-55"));
      run.command().awaitExit();
      page.await("h1", "Loss not finite since step 17 Succeeded: ");
      assertThat(run.command().awaitResult().standing().notFiniteSince()).isEqualTo(17);
    }
  }

  @Test
  void givenErrors_whenTheRunFails_thenThePageHasTheTraceback() throws Exception {
    var run = new LoggedRun(muster, Level.OWN_CHECKPOINT, 100);
    for (int step = 15; step < 19; step++) {
      Files.createFile(run.file("raise-" + step));
    }
    Files.createFile(run.file("hold-14"));
    run.start();
    try (var page = open(run)) {
      page.await("h1", "step 13");
      assertThat(page.text(".acts")).doesNotContain("Pause", "Save");
      Files.delete(run.file("hold-14"));
      assertThat(run.command().awaitExit()).isEqualTo(1);
      page.await("h1", "Failed, after step 1\\d");
      page.await("#recoveries", "3 recoveries.*ValueError: bad batch.*logs_its_steps.py:\\d+");
      page.value("document.querySelectorAll('details').forEach(each => each.open = true)");
      assertThat(page.text("#now pre")).contains("raise ValueError");
      assertFitsTelephone(page, "failed.png");
    }
  }
}
