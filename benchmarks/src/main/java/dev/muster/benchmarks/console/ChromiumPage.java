package dev.muster.benchmarks.console;

import static dev.muster.benchmarks.harness.Figures.format;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Logs;
import dev.muster.benchmarks.harness.Processes;
import dev.muster.benchmarks.harness.Wait;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.net.http.WebSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** A page in Chromium without a window, and what it costs the browser to keep it up to date. */
public final class ChromiumPage implements AutoCloseable {
  private static final int LIMIT_SECONDS = 60;
  private static final int LOOK_MS = 50;
  private static final ObjectMapper JSON = new ObjectMapper();

  private final Process process;
  private final Path profile;
  private final HttpClient http = HttpClient.newHttpClient();
  private final Messages messages = new Messages();
  private WebSocket socket;
  private int commands;

  /** From the browser: one answer for each command, as no events are asked for. */
  private static final class Messages implements WebSocket.Listener {
    final BlockingQueue<String> whole = new LinkedBlockingQueue<>();
    private final StringBuilder parts = new StringBuilder();

    @Override
    public CompletionStage<?> onText(WebSocket from, CharSequence part, boolean last) {
      parts.append(part);
      if (last) {
        whole.add(parts.toString());
        parts.setLength(0);
      }
      from.request(1);
      return null;
    }
  }

  /**
   * Processor time of the main thread of a page, with style, layout and painting.
   *
   * @param meanMs mean processor time per second
   * @param most the load in the busiest second
   */
  public record Load(double meanMs, Busy most) {
    @Override
    public String toString() {
      return format("%.0f ms a second, at most %s", meanMs, most);
    }
  }

  /** What the main thread has done. */
  public record Busy(double allMs, double scriptMs, double styleMs, double layoutMs) {
    private Busy minus(Busy before) {
      return new Busy(
          allMs - before.allMs,
          scriptMs - before.scriptMs,
          styleMs - before.styleMs,
          layoutMs - before.layoutMs);
    }

    @Override
    public String toString() {
      return format(
          "%.0f ms in one (script %.0f, style %.0f, layout %.0f)",
          allMs, scriptMs, styleMs, layoutMs);
    }
  }

  private ChromiumPage(Path program, Path profile, String url) throws IOException {
    this.profile = Files.createDirectories(profile);
    process =
        Launch.program(
                program,
                "--headless=new",
                "--no-sandbox", // root has none
                "--disable-gpu",
                "--disable-dev-shm-usage",
                "--disable-background-networking",
                "--window-size=1280,900",
                "--remote-debugging-port=0",
                "--user-data-dir=" + profile,
                url)
            .start(profile.resolve("browser.log"));
  }

  /** Where there is one. */
  public static Optional<Path> program() {
    return Stream.of(System.getenv("PATH").split(":"))
        .flatMap(folder -> Stream.of("chromium", "google-chrome").map(n -> Path.of(folder, n)))
        .filter(Files::isExecutable)
        .findFirst();
  }

  /**
   * Opens a page.
   *
   * @param profile folder for the browser's files
   */
  public static ChromiumPage open(Path program, Path profile, String url)
      throws IOException, InterruptedException {
    var page = new ChromiumPage(program, profile, url);
    try {
      page.connect();
      return page;
    } catch (IOException | InterruptedException | RuntimeException failed) {
      page.close();
      throw failed;
    }
  }

  private void connect() throws IOException, InterruptedException {
    var port = profile.resolve("DevToolsActivePort");
    var wait = Wait.every(Duration.ofMillis(LOOK_MS), Duration.ofSeconds(LIMIT_SECONDS));
    if (!wait.asLongAs(process::isAlive).until(() -> Logs.text(port).lines().count() >= 2)) {
      throw new IOException("the browser does not start: " + profile.resolve("browser.log"));
    }
    var list = "http://127.0.0.1:" + Files.readAllLines(port).getFirst() + "/json/list";
    var answer =
        http.send(HttpRequest.newBuilder(URI.create(list)).build(), BodyHandlers.ofString());
    for (var target : JSON.readTree(answer.body())) {
      if (target.path("type").asText().equals("page")) {
        var address = URI.create(target.path("webSocketDebuggerUrl").asText());
        socket = http.newWebSocketBuilder().buildAsync(address, messages).join();
        return;
      }
    }
    throw new IOException("the browser shows no page: " + answer.body());
  }

  private JsonNode command(String method, Map<String, Object> parameters)
      throws IOException, InterruptedException {
    var command = Map.of("id", ++commands, "method", method, "params", parameters);
    socket.sendText(JSON.writeValueAsString(command), true).join();
    var answer = messages.whole.poll(LIMIT_SECONDS, TimeUnit.SECONDS);
    if (answer == null || !JSON.readTree(answer).has("result")) {
      throw new IOException("no result from the browser: method=" + method + " answer=" + answer);
    }
    return JSON.readTree(answer).path("result");
  }

  /** Waits until there is such an element. */
  public void await(String selector) throws IOException, InterruptedException {
    long untilNs = System.nanoTime() + TimeUnit.SECONDS.toNanos(LIMIT_SECONDS);
    var look = Map.<String, Object>of("expression", "!!document.querySelector('" + selector + "')");
    while (!command("Runtime.evaluate", look).path("result").path("value").asBoolean()) {
      if (System.nanoTime() > untilNs) {
        throw new IOException("the page never showed " + selector);
      }
      TimeUnit.MILLISECONDS.sleep(LOOK_MS);
    }
  }

  /** Watches it for some seconds. */
  public Load watch(int seconds) throws IOException, InterruptedException {
    command("Performance.enable", Map.of("timeDomain", "threadTicks"));
    final var first = busy();
    var earlier = first; // a second ago
    var before = first;
    var most = first.minus(first);
    for (int i = 0; i < 2 * seconds; i++) {
      TimeUnit.MILLISECONDS.sleep(500);
      var now = busy();
      var second = now.minus(earlier);
      most = second.allMs > most.allMs ? second : most;
      earlier = before;
      before = now;
    }
    return new Load(before.minus(first).allMs / seconds, most);
  }

  private Busy busy() throws IOException, InterruptedException {
    var all = new HashMap<String, Double>();
    for (var metric : command("Performance.getMetrics", Map.of()).path("metrics")) {
      all.put(metric.path("name").asText(), 1_000 * metric.path("value").asDouble());
    }
    if (!all.containsKey("TaskDuration")) {
      throw new IOException("the browser does not say how busy it is");
    }
    return new Busy(
        all.get("TaskDuration"),
        all.get("ScriptDuration"),
        all.get("RecalcStyleDuration"),
        all.get("LayoutDuration"));
  }

  @Override
  public void close() {
    Processes.killTree(process);
    http.shutdownNow();
  }
}
