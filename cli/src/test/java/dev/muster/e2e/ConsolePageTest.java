package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.run.ConsoleFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A person looks after a run in the browser, and acts on it. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class ConsolePageTest {
  private static final Path PICTURES = Path.of("target", "console-page");

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenARun_whenItsPageIsUsed_thenItShowsWhatHappensAndDoesWhatItIsTold() throws Exception {
    var chromium = Browser.find();
    assumeTrue(chromium.isPresent(), "no Chromium: the page of a run is not tried in a browser");
    var run = muster.run(SmallModel.flags(2, 1_000_000, "--spares", "1", "--agents", "2"));
    run.awaitStep(1);
    var at = run.await("the page", () -> RunFiles.read(run.folder().console(), ConsoleFile.class));
    var url = "http://127.0.0.1:" + at.port() + "/#" + at.token();
    try (var page = Browser.open(chromium.get(), url)) {
      looks(page, run.folder());
      replaces(page, run);
      drains(page, run);
      for (var colours : List.of("light", "dark")) {
        page.picture(PICTURES.resolve(colours + ".png"), 1200, colours);
      }
      page.picture(PICTURES.resolve("narrow.png"), 400, "light");
      assertThat(page.value("String(document.documentElement.scrollWidth <= 400)"))
          .as("nothing but tables and pictures is wider than a telephone")
          .isEqualTo("true");
      page.click("button[data-act=stop]");
      assertThat(run.awaitExit()).isEqualTo(130);
      assertThat(page.problems()).filteredOn(p -> !p.contains("ERR_CONNECTION_REFUSED")).isEmpty();
    }
  }

  private static void looks(Browser page, RunFolder folder) throws Exception {
    long step = step(page.await("h1", "step [0-9,]+"));
    Await.that(Await.LONG, () -> step(page.text("h1")) > step);
    assertThat(step(page.text("h1"))).as("steps grow").isGreaterThan(step);

    page.click("button[data-act=stack]");
    page.await("#more pre", "java\\.lang\\.Thread\\.State");
    page.click("#more form button");

    var worker = page.value("document.querySelector('button[data-act=output]').dataset.target");
    page.click("button[data-act=output]");
    page.await("#more h2", "Last output of rank 0");
    page.await("#more pre", Pattern.quote(lastLine(folder, worker)));
    page.click("#more form button");
  }

  private static long step(String text) {
    return Long.parseLong(text.replaceFirst("(?s).*step ([0-9,]+).*", "$1").replace(",", ""));
  }

  private static String lastLine(RunFolder folder, String worker) throws Exception {
    var log = folder.logs(WorkerId.parse(worker)).resolve("stderr.log");
    var lines = Files.readAllLines(log);
    return lines.isEmpty() ? "stderr.log" : lines.getLast();
  }

  private static void replaces(Browser page, MusterProcess run) throws Exception {
    page.click("button[data-act=replace]");
    page.await("#more pre", "is killed; another worker takes its rank");
    page.click("#more form button");
    run.awaitRecoveries(1);
    page.await("#recoveries h2", "1 recovery");
    page.await("#timeline h2", "1 failure");
    assertThat(page.value("String(document.querySelectorAll('#timeline .fault').length > 0)"))
        .as("it is on the timeline")
        .isEqualTo("true");
  }

  private static void drains(Browser page, MusterProcess run) throws Exception {
    page.click("button[data-act=drain][data-target=n1]");
    page.await("#more pre", "leaves once its state is saved");
    page.click("#more form button");
    page.await("#nodes h2", "n1 is down");
    assertThat(Optional.of(run.alive())).contains(true);
    page.value(
        "(i => { i.value = 'node n1'; i.dispatchEvent(new Event('input')); })"
            + "(document.getElementById('find'))");
    assertThat(
            page.value(
                "[...document.querySelectorAll('.events tr')].filter(r => !r.hidden)"
                    + ".every(r => r.textContent.includes('node n1')) + ''"))
        .as("only what was searched for")
        .isEqualTo("true");
  }
}
