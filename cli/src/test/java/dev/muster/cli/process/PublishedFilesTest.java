package dev.muster.cli.process;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.job.Revision;
import dev.muster.protocol.run.RunJson;
import java.io.IOException;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class PublishedFilesTest {
  @Test
  void givenAReload_whenPublished_thenItsArgumentsAreGoneAndTheFileStaysValid() throws IOException {
    var reload = new Revision(1, List.of("a\"b\\", "canary"), Map.of("key", "canary"));
    var event = Map.of("text", "reload 1 with " + reload.describe(), "topic", "reload.requested");
    var stored =
        PublishedFiles.withoutArguments("events.jsonl", new String(RunJson.bytes(event), UTF_8));

    assertThat(RunJson.value(stored.getBytes(UTF_8), Map.class))
        .isEqualTo(
            Map.of(
                "text", "reload 1 with other arguments or settings", "topic", "reload.requested"));
    assertThat(
            PublishedFiles.withoutArguments(
                "report.html", "<td>reload 1 with the settings &#39;k=canary&#39;</tr>"))
        .isEqualTo("<td>reload 1 with other arguments or settings</tr>");
  }
}
