package dev.muster.master.console;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import dev.muster.master.jmx.Operator;
import dev.muster.master.page.Html;
import dev.muster.master.page.PageTemplate;
import dev.muster.protocol.run.ConsoleFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Serves a live run's dashboard, figures and operator actions on loopback. Every request that reads
 * or changes the run needs the run's token in a header, which no other site's page can send.
 * Requests for another host name are refused, against DNS rebinding.
 */
public final class Console implements AutoCloseable {
  private static final Logger LOG = LoggerFactory.getLogger(Console.class);
  private static final int TOKEN_BYTES = 32;
  private static final int BODY_BYTES_MAX = 1 << 16;
  private static final int END_SECONDS = 8; // within the timeout of a relay
  private static final String HTML = "text/html; charset=utf-8";
  private static final String JSON = "application/json";

  private final RunFolder folder;
  private final HttpServer server;
  private final ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
  private final String token;
  private final Published published;
  private final OperatorActions actions;
  private final OutputTail outputs;
  private final LiveStack stacks;
  private final WorkerLogReader logs;
  private volatile CachedAnswer cachedAnswer; // most readers of one state need the same parts

  private Console(
      RunFolder folder, HttpServer server, String token, Published published, Operator operator) {
    this.folder = folder;
    this.server = server;
    this.token = token;
    this.published = published;
    this.actions = new OperatorActions(published, operator);
    this.stacks = new LiveStack(operator);
    this.logs = new WorkerLogReader(operator);
    this.outputs = new OutputTail(folder);
  }

  /** The state that the master publishes. Any thread may read it. */
  public interface Published {
    /** Returns the run's current state; null before the master's first report. */
    Shown newest();

    /** Waits for the run's result, and returns whether it has come. */
    boolean awaitEnd(long seconds) throws InterruptedException;
  }

  /**
   * One state of a run in all its forms.
   *
   * @param parts the parts of the run's page, by id
   * @param marks a fingerprint of each part, which changes with its content
   */
  public record Shown(
      RunView view, String title, Map<String, String> parts, Map<String, String> marks) {
    /** Computes the marks from the parts. */
    public Shown(RunView view, String title, Map<String, String> parts) {
      this(view, title, parts, marks(parts));
    }

    private static Map<String, String> marks(Map<String, String> parts) {
      var marks = new LinkedHashMap<String, String>();
      parts.forEach((id, part) -> marks.put(id, part.length() + "-" + part.hashCode()));
      return marks;
    }
  }

  /**
   * Begins to serve, and writes the address and the token to {@code console.json} in the run
   * folder. A later master of the run keeps the token, and the port if it is free.
   *
   * @throws IOException no port, or the file cannot be written
   */
  public static Console open(RunFolder folder, Published published, Operator operator)
      throws IOException {
    var former = RunFiles.read(folder.console(), ConsoleFile.class);
    var token = former.map(ConsoleFile::token).orElseGet(Console::token);
    var server = bind(former.map(ConsoleFile::port).orElse(0));
    var console = new Console(folder, server, token, published, operator);
    server.createContext("/", console::serve);
    server.setExecutor(console.threads);
    server.start();
    RunFiles.write(
        folder.console(), new ConsoleFile("127.0.0.1", server.getAddress().getPort(), token));
    return console;
  }

  private static HttpServer bind(int port) throws IOException {
    var loopback = InetAddress.getByAddress(new byte[] {127, 0, 0, 1});
    try {
      return HttpServer.create(new InetSocketAddress(loopback, port), 0);
    } catch (BindException taken) {
      return HttpServer.create(new InetSocketAddress(loopback, 0), 0);
    }
  }

  static String token() {
    var bytes = new byte[TOKEN_BYTES];
    new SecureRandom().nextBytes(bytes);
    return HexFormat.of().formatHex(bytes);
  }

  /** Returns the port on which the server listens. */
  public int port() {
    return server.getAddress().getPort();
  }

  private void serve(HttpExchange exchange) throws IOException {
    try (exchange) {
      var answer = answer(exchange);
      var headers = exchange.getResponseHeaders();
      headers.set("Content-Type", answer.type());
      headers.set("Cache-Control", "no-store");
      headers.set("X-Content-Type-Options", "nosniff");
      headers.set("Referrer-Policy", "no-referrer");
      headers.set(
          "Content-Security-Policy",
          "default-src 'none'; script-src 'self'; style-src 'unsafe-inline'; connect-src 'self';"
              + " frame-ancestors 'none'; base-uri 'none'; form-action 'none'");
      var bytes = answer.body();
      boolean head = exchange.getRequestMethod().equals("HEAD");
      exchange.sendResponseHeaders(answer.status(), head || bytes.length == 0 ? -1 : bytes.length);
      if (!head) {
        exchange.getResponseBody().write(bytes);
      }
    } catch (RuntimeException broken) {
      LOG.warn("cannot answer: path={}", exchange.getRequestURI().getPath(), broken);
    }
  }

  private record Answer(int status, String type, byte[] body) {
    Answer(int status, String type, String text) {
      this(status, type, text.getBytes(StandardCharsets.UTF_8));
    }

    static Answer plain(int status, String text) {
      return new Answer(status, "text/plain; charset=utf-8", text + "\n");
    }

    static Answer json(Object value) throws IOException {
      return new Answer(200, JSON, RunJson.bytes(value));
    }
  }

  private record CachedAnswer(Shown shown, Set<String> parts, Answer answer) {}

  private Answer answer(HttpExchange exchange) throws IOException {
    var headers = exchange.getRequestHeaders();
    var authorization = headers.getFirst("Authorization");
    boolean isHere = HostHeaderCheck.here(headers.getFirst("Host"), headers.getFirst("Origin"));
    boolean isAuthorized = isHere && shows(authorization, token) || isRemote(authorization);
    if (!isHere && !isAuthorized) {
      return Answer.plain(403, "the dashboard is served only as 127.0.0.1 or localhost");
    }
    var path = exchange.getRequestURI().getPath();
    boolean post = exchange.getRequestMethod().equals("POST");
    if (post != path.equals("/act")) {
      return Answer.plain(405, "only /act accepts changes, and only by POST");
    }
    switch (path) {
      case "/" -> {
        return new Answer(200, HTML, shell());
      }
      case "/console.js" -> {
        return new Answer(200, "text/javascript; charset=utf-8", PageTemplate.text("console.js"));
      }
      case "/health/live" -> {
        return Answer.plain(200, "live");
      }
      case "/health/ready" -> {
        return ready();
      }
      default -> {
        return isAuthorized
            ? authorizedAnswer(path, exchange)
            : Answer.plain(401, "needs the token of console.json: Authorization: Bearer TOKEN");
      }
    }
  }

  /** Whether a command on another host asks, through the {@link RemoteConsole}. */
  private boolean isRemote(String authorization) throws IOException {
    return authorization != null
        && Files.exists(folder.remoteConsole())
        && shows(authorization, RemoteConsole.authority(folder).consoleToken());
  }

  private static boolean shows(String authorization, String token) {
    return authorization != null
        && MessageDigest.isEqual(
            authorization.getBytes(StandardCharsets.UTF_8),
            ("Bearer " + token).getBytes(StandardCharsets.UTF_8));
  }

  /** Answers whether a group trains, or has trained to the run's end. */
  private Answer ready() {
    var shown = published.newest();
    var job = shown == null ? null : shown.view().job();
    return job != null && (job.state().equals("RUNNING") || job.state().equals("SUCCEEDED"))
        ? Answer.plain(200, "ready")
        : Answer.plain(503, job == null ? "no job yet" : "not training: " + job.state());
  }

  private Answer authorizedAnswer(String path, HttpExchange exchange) throws IOException {
    var shown = published.newest();
    if (shown == null) {
      return Answer.plain(503, "the master has not reported anything yet");
    }
    return switch (path) {
      case "/parts" -> parts(shown, exchange.getRequestURI().getQuery());
      case "/end" -> end();
      case "/view.json" -> Answer.json(shown.view());
      case "/metrics" -> new Answer(200, Metrics.CONTENT_TYPE, Metrics.text(shown.view()));
      case "/output" -> output(exchange.getRequestURI().getRawQuery());
      case "/stack" -> {
        var query = exchange.getRequestURI().getRawQuery();
        yield Answer.json(Map.of("text", stacks.of(query == null ? "" : query)));
      }
      case "/log" -> log(exchange.getRequestURI().getRawQuery());
      case "/act" -> act(exchange);
      default -> Answer.plain(404, "not found");
    };
  }

  /**
   * Returns the parts of the page that the reader does not have yet.
   *
   * @param query {@code have=ID:MARK,…}; null: the reader has no part
   */
  private Answer parts(Shown shown, String query) throws IOException {
    var had =
        query == null
            ? Set.<String>of()
            : new HashSet<>(List.of(query.replaceFirst("^have=", "").split(",")));
    var fresh = new LinkedHashMap<>(shown.parts());
    fresh.keySet().removeIf(id -> had.contains(id + ":" + shown.marks().get(id)));
    var former = cachedAnswer;
    if (former != null && former.shown() == shown && former.parts().equals(fresh.keySet())) {
      return former.answer();
    }
    var answer =
        Answer.json(
            Map.of(
                "title",
                shown.title(),
                "generation",
                shown.view().job() == null ? 0 : shown.view().job().generation(),
                "ended",
                shown.view().result() != null,
                "marks",
                shown.marks(),
                "parts",
                fresh));
    cachedAnswer = new CachedAnswer(shown, fresh.keySet(), answer);
    return answer;
  }

  /** The master exits right after the run's end, so a page keeps this request open. */
  private Answer end() throws IOException {
    try {
      return published.awaitEnd(END_SECONDS)
          ? parts(published.newest(), null)
          : Answer.json(Map.of("ended", false));
    } catch (InterruptedException closing) {
      return Answer.plain(503, "the master ends");
    }
  }

  private Answer output(String query) throws IOException {
    return Answer.json(Map.of("text", outputs.of(query == null ? "" : query, logs)));
  }

  private Answer log(String query) {
    try {
      return new Answer(200, "application/octet-stream", logs.read(query));
    } catch (IOException none) {
      return Answer.plain(404, none.getMessage());
    }
  }

  private Answer act(HttpExchange exchange) throws IOException {
    var body = exchange.getRequestBody().readNBytes(BODY_BYTES_MAX);
    OperatorActions.Order order;
    try {
      order = RunJson.value(body, OperatorActions.Order.class);
    } catch (IOException notOne) {
      return Answer.plain(400, "expected JSON: {\"act\": …, \"target\": …, \"generation\": …}");
    }
    return order == null ? Answer.plain(400, "no action given") : Answer.json(actions.act(order));
  }

  private static String shell() {
    var page = new Html();
    PageTemplate.open("Muster", page);
    return page.raw(PageTemplate.text("console.html"))
        .raw("</main><script src=\"console.js\"></script></body></html>\n")
        .toString();
  }

  @Override
  public void close() {
    server.stop(1); // seconds, for the last answers
    threads.shutdownNow();
  }
}
