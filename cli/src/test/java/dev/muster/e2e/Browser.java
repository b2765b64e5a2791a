package dev.muster.e2e;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.net.http.WebSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;

/**
 * A page in Chromium without a window, driven by its DevTools protocol. Answers yes to all that the
 * page asks, and keeps what goes wrong in it. One thread.
 */
final class Browser implements AutoCloseable {
  private static final Duration LIMIT = Duration.ofSeconds(60);
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final String YES =
      "{\"id\":0,\"method\":\"Page.handleJavaScriptDialog\",\"params\":{\"accept\":true}}";

  private final Process process;
  private final Path profile;
  private final HttpClient http = HttpClient.newHttpClient();
  private final Page page = new Page();
  private WebSocket socket;

  /** What the page sends. */
  private static final class Page implements WebSocket.Listener {
    final Map<Integer, CompletableFuture<JsonNode>> answers = new ConcurrentHashMap<>();
    final List<String> problems = new CopyOnWriteArrayList<>();
    final AtomicInteger commands = new AtomicInteger();
    private final StringBuilder message = new StringBuilder();

    @Override
    public CompletionStage<?> onText(WebSocket from, CharSequence part, boolean last) {
      message.append(part);
      if (last) {
        try {
          heard(from, JSON.readTree(message.toString()));
        } catch (IOException broken) {
          problems.add("no JSON: " + broken);
        }
        message.setLength(0);
      }
      from.request(1);
      return null;
    }

    private void heard(WebSocket from, JsonNode told) {
      var parameters = told.path("params");
      switch (told.path("method").asText()) {
        case "" ->
            Optional.ofNullable(answers.remove(told.path("id").asInt()))
                .ifPresent(answer -> answer.complete(told)); // no caller awaits the reply to YES
        case "Page.javascriptDialogOpening" -> Thread.startVirtualThread(() -> send(from, YES));
        case "Runtime.exceptionThrown" -> problems.add(parameters.toString());
        case "Runtime.consoleAPICalled" -> note(parameters.path("type"), parameters);
        case "Log.entryAdded" -> note(parameters.path("entry").path("level"), parameters);
        default -> {} // says nothing of interest here
      }
    }

    /** A WebSocket refuses a message while the former one counts as pending. */
    synchronized void send(WebSocket to, String text) {
      to.sendText(text, true).orTimeout(LIMIT.toSeconds(), TimeUnit.SECONDS).join();
    }

    private void note(JsonNode level, JsonNode what) {
      if (level.asText().equals("error")) {
        problems.add(what.toString());
      }
    }
  }

  private Browser(Path program) throws IOException {
    profile = Files.createTempDirectory("muster-browser-");
    process =
        new ProcessBuilder(
                program.toString(),
                "--headless=new",
                "--no-sandbox", // root has none
                "--disable-gpu",
                "--disable-dev-shm-usage",
                "--no-first-run",
                "--disable-background-networking",
                "--disable-component-update",
                "--host-resolver-rules=MAP * ~NOTFOUND , EXCLUDE 127.0.0.1", // it stays here
                "--remote-debugging-port=0",
                "--user-data-dir=" + profile,
                "about:blank")
            .redirectErrorStream(true)
            .redirectOutput(profile.resolve("browser.log").toFile())
            .start();
  }

  /** Where there is one. */
  static Optional<Path> find() {
    return Stream.of(System.getenv("PATH").split(":"))
        .flatMap(folder ->
            Stream.of("chromium", "chromium-browser", "google-chrome")
                .map(name -> Path.of(folder, name)))
        .filter(Files::isExecutable)
        .findFirst();
  }

  /** Opens a page. */
  static Browser open(Path program, String url) throws Exception {
    var browser = new Browser(program);
    try {
      browser.connect();
      for (var domain : List.of("Page", "Runtime", "Log")) {
        browser.command(domain + ".enable", Map.of());
      }
      browser.command("Page.navigate", Map.of("url", url));
      return browser;
    } catch (Exception | Error failed) {
      browser.close();
      throw failed;
    }
  }

  private void connect() throws Exception {
    var file = profile.resolve("DevToolsActivePort");
    var port =
        Await.value(
                LIMIT,
                () ->
                    Files.exists(file)
                        ? Files.readAllLines(file).stream().findFirst().filter(l -> !l.isEmpty())
                        : Optional.<String>empty())
            .orElseThrow(() -> new AssertionError("the browser does not start"));
    var request =
        HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + "/json/new?about:blank"))
            .PUT(HttpRequest.BodyPublishers.noBody())
            .build();
    var made = JSON.readTree(http.send(request, BodyHandlers.ofString()).body());
    socket =
        http.newWebSocketBuilder()
            .buildAsync(URI.create(made.path("webSocketDebuggerUrl").asText()), page)
            .get(LIMIT.toSeconds(), TimeUnit.SECONDS);
  }

  private JsonNode command(String method, Map<String, Object> parameters) throws Exception {
    int id = page.commands.incrementAndGet();
    var answer = new CompletableFuture<JsonNode>();
    page.answers.put(id, answer);
    page.send(
        socket, JSON.writeValueAsString(Map.of("id", id, "method", method, "params", parameters)));
    var told = answer.get(LIMIT.toSeconds(), TimeUnit.SECONDS);
    if (told.has("error")) {
      throw new AssertionError(method + ": " + told.path("error"));
    }
    return told.path("result");
  }

  /** Value of an expression in the page, as text. */
  String value(String expression) throws Exception {
    var result =
        command("Runtime.evaluate", Map.of("expression", expression, "returnByValue", true));
    return result.path("result").path("value").asText();
  }

  /** Text of the first element; empty: there is none. */
  String text(String selector) throws Exception {
    return value("(document.querySelector(" + quoted(selector) + ") || {}).textContent || ''");
  }

  /** Waits until it matches. */
  String await(String selector, String pattern) {
    var seen = new String[] {""};
    return Await.value(
            Await.LONG,
            () -> {
              seen[0] = text(selector);
              return Optional.of(seen[0]).filter(text -> text.matches("(?s).*" + pattern + ".*"));
            })
        .orElseThrow(() ->
            new AssertionError(
                "%s never said %s, but: %s %s".formatted(selector, pattern, seen[0], problems())));
  }

  /** As a person would. */
  void click(String selector) throws Exception {
    await(selector, "");
    var found =
        value(
            "(b => b ? (b.click(), 'yes') : 'no')(document.querySelector("
                + quoted(selector)
                + "))");
    if (!found.equals("yes")) {
      throw new AssertionError("nothing to click: " + selector);
    }
  }

  private static String quoted(String text) throws IOException {
    return JSON.writeValueAsString(text);
  }

  /** All that went wrong in the page so far. */
  List<String> problems() {
    return List.copyOf(page.problems);
  }

  /** The whole page as it looks. */
  void picture(Path file, int width, String colours) throws Exception {
    command(
        "Emulation.setEmulatedMedia",
        Map.of("features", List.of(Map.of("name", "prefers-color-scheme", "value", colours))));
    command(
        "Emulation.setDeviceMetricsOverride",
        Map.of("width", width, "height", 900, "deviceScaleFactor", 1, "mobile", false));
    var shot =
        command("Page.captureScreenshot", Map.of("format", "png", "captureBeyondViewport", true));
    Files.createDirectories(file.getParent());
    Files.write(file, Base64.getDecoder().decode(shot.path("data").asText()));
  }

  @Override
  public void close() {
    process.descendants().forEach(ProcessHandle::destroyForcibly);
    process.destroyForcibly();
    http.shutdownNow();
    Await.that(LIMIT, () -> !process.isAlive());
    Folders.delete(profile);
  }
}
