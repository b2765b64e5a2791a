package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.Stream;

/** The section "Example" of a framework's page. */
final class GuideExample {
  private final String text;

  GuideExample(String guide) {
    text = Manual.read("docs/guides/" + guide + ".md").split("## Example")[1];
  }

  String block(String language) {
    return text.split("```" + language + "\n")[1].split("```")[0];
  }

  void assertPrintsWhatThePageShows(MusterRuns muster) {
    var line = block("bash").strip().replaceFirst("muster run (--name demo )?", "");
    var run = muster.run(line.split(" "));

    assertThat(run.awaitResult().exitCode()).as(run.output()).isZero();
    var shown = Stream.of(block("text").split("…")).map(String::strip);
    assertThat(run.output()).contains(shown.filter(words -> !words.isEmpty()).toList());
  }
}
