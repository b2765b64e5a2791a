package dev.muster.master.console;

import static dev.muster.master.jmx.SnapshotFixtures.loneMaster;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.master.jmx.Operator;
import dev.muster.master.jmx.Operator.Answer;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.run.ConsoleFile;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.FirstCause;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFixtures;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What the master of a run serves, and to whom. */
class ConsoleTest {
  private static final String EVIL = "<script>alert(1)</script>\"'\u001b[2J\nx";

  @TempDir private Path temp;
  private final List<String> asked = Collections.synchronizedList(new ArrayList<>());
  private RunFolder folder;
  private KeptRun outlet;
  private ConsoleFile where;

  private final Operator operator =
      new Operator() {
        @Override
        public void stop(String job, long generation, String reason) {
          asked.add("stop");
        }

        @Override
        public CompletionStage<Answer> checkpoint(String reason) {
          asked.add("checkpoint");
          return CompletableFuture.completedStage(new Answer(true, "step 7 is on its way"));
        }

        @Override
        public void replace(WorkerId worker, String reason) {
          asked.add("replace " + worker);
        }

        @Override
        public void drain(NodeId node, String reason) {
          asked.add("drain " + node);
        }
      };

  @BeforeEach
  void open() throws Exception {
    folder = RunFolder.create(temp.resolve("run"));
    outlet = open(folder);
    outlet.event(event("node.registered", "node n0", Map.of("node", "n0", "slots", 2)));
    outlet.event(event("job.detail", EVIL, Map.of("doing", "waiting")));
    outlet.progress(progress(RunState.RUNNING));
    assertThat(outlet.newest()).isNotNull(); // waits for the outlet's earlier tasks
    where = RunFiles.read(folder.console(), ConsoleFile.class).orElseThrow();
  }

  private KeptRun open(RunFolder run) throws Exception {
    var job = JobSpecReader.read(List.of(), Map.of("muster.worker.command", "[\"true\"]")).job();
    var nodes = List.of(new MasterSnapshot.NodeRow("n0", "h", "UN", 2, 2, 0.1, 1, EVIL));
    return new KeptRun(
        run,
        job,
        () -> loneMaster("run", "ACTIVE", 1, "h:1", 1, 1, "0.1", 1, nodes),
        operator,
        () -> null);
  }

  private static Event event(String topic, String text, Map<String, Object> fields) {
    return new Event(System.currentTimeMillis(), topic, text, fields);
  }

  private static Progress progress(RunState state) {
    var rank = new Progress.Rank(0, "n0/1", "n0", 42, 7, Map.of());
    return RunFixtures.calmProgress(
        state,
        EVIL,
        3,
        7,
        100,
        1.5,
        10,
        "tokens",
        1,
        1,
        0,
        2,
        System.currentTimeMillis(),
        List.of(rank));
  }

  private static Result failed(String reason) {
    var cause = new FirstCause("n0/1", 0, 7, EVIL, "at <b>here</b>");
    return RunFixtures.calmResult(
        RunState.FAILED, 1, reason, 7, 3, 1.5, "", List.of(), null, cause, List.of(), 0);
  }

  @AfterEach
  void close() {
    outlet.close();
    assertThat(folder.console()).as("nobody looks for a master that is gone").doesNotExist();
  }

  /** Sends a raw request, so that any header can be tried. */
  private String ask(String method, String path, String body, String... headers)
      throws IOException {
    try (var socket = new Socket(InetAddress.getLoopbackAddress(), where.port())) {
      var request = new StringBuilder(method + " " + path + " HTTP/1.1\r\nConnection: close\r\n");
      for (var header : headers) {
        request.append(header).append("\r\n");
      }
      request.append("Content-Length: ").append(body.length()).append("\r\n\r\n").append(body);
      socket.getOutputStream().write(request.toString().getBytes(StandardCharsets.UTF_8));
      return new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    }
  }

  private String host() {
    return "Host: 127.0.0.1:" + where.port();
  }

  private String token() {
    return "Authorization: Bearer " + where.token();
  }

  private static String status(String answer) {
    return answer.substring(9, 12);
  }

  @Test
  void givenNoToken_whenAsked_thenOnlyTheEmptyPageAndItsHealthAreTold() throws IOException {
    assertThat(ask("GET", "/", "", host())).contains("200 OK", "console.js").doesNotContain("n0");
    assertThat(status(ask("GET", "/health/live", "", host()))).isEqualTo("200");
    assertThat(status(ask("GET", "/health/ready", "", host()))).isEqualTo("200");
    for (var path :
        List.of(
            "/parts",
            "/view.json",
            "/metrics",
            "/output?worker=n0/1",
            "/stack?worker=n0/1",
            "/x")) {
      assertThat(status(ask("GET", path, "", host()))).as(path).isEqualTo("401");
      assertThat(status(ask("GET", path, "", host(), token() + "0"))).as(path).isEqualTo("401");
    }
    assertThat(status(ask("POST", "/act", "{\"act\":\"stop\"}", host()))).isEqualTo("401");
    assertThat(asked).isEmpty();
    assertThat(Files.getPosixFilePermissions(folder.console())).hasSize(2);
  }

  /** Another site's name that leads to this machine, and another site's page. */
  @Test
  void givenAnotherSite_whenItAsks_thenItIsRefusedWhateverItKnows() throws IOException {
    for (var other :
        List.of(
            "Host: evil.example", "Host: 127.0.0.1.evil.example:80", "Host: 10.0.0.1", "X: y")) {
      assertThat(status(ask("GET", "/view.json", "", other, token()))).isIn("400", "403");
    }
    var origin = "Origin: http://evil.example";
    assertThat(status(ask("POST", "/act", "{\"act\":\"stop\"}", host(), token(), origin)))
        .isEqualTo("403");
    assertThat(status(ask("GET", "/act", "", host(), token()))).isEqualTo("405");
    assertThat(asked).isEmpty();
  }

  @Test
  void givenATunnel_whenItAsksByAnotherPort_thenItIsAnswered() throws IOException {
    var answer =
        ask("GET", "/view.json", "", "Host: localhost:9", token(), "Origin: http://localhost:9");
    assertThat(status(answer)).isEqualTo("200");
  }

  @Test
  void givenOrders_whenTheyAreGiven_thenTheMasterHearsThoseThatMakeSense() throws IOException {
    assertThat(act("checkpoint", "", 3)).contains("step 7 is on its way");
    assertThat(act("replace", "n0/1", 2)).contains("you saw generation 2, it is 3 now");
    assertThat(act("replace", "n0/9", 3)).contains("no rank runs as worker n0/9");
    assertThat(act("replace", "n0/1", 3)).contains("\"accepted\":true");
    assertThat(act("drain", "n7", 3)).contains("no such node");
    assertThat(act("drain", "n0", 3)).contains("\"accepted\":true");
    assertThat(act("stop", "", 3)).contains("\"accepted\":true");
    assertThat(act("dance", "", 3)).contains("\"accepted\":false");
    assertThat(status(ask("POST", "/act", "x", host(), token()))).isEqualTo("400");
    assertThat(status(ask("POST", "/act", "null", host(), token()))).isEqualTo("400");
    assertThat(asked).containsExactly("checkpoint", "replace n0/1", "drain n0", "stop");
  }

  @Test
  void givenNoProgressYet_whenAskedToStop_thenTheMasterHearsIt() throws Exception {
    outlet.close();
    folder = RunFolder.create(temp.resolve("early"));
    outlet = open(folder);
    outlet.event(event("node.registered", "node n0", Map.of("node", "n0", "slots", 2)));
    assertThat(outlet.newest().view().job()).isNull();
    where = RunFiles.read(folder.console(), ConsoleFile.class).orElseThrow();

    assertThat(act("stop", "", 0)).contains("\"accepted\":true");
    assertThat(asked).containsExactly("stop");
  }

  private String act(String act, String target, long generation) throws IOException {
    var order = RunJson.bytes(new OperatorActions.Order(act, target, generation, null, null));
    return ask("POST", "/act", new String(order, StandardCharsets.UTF_8), host(), token());
  }

  @Test
  void givenPartsThatAreShownAlready_whenAskedAgain_thenOnlyWhatHasChangedIsSent()
      throws IOException {
    var first = ask("GET", "/parts", "", host(), token());
    var mark = Pattern.compile("\"nodes\":\"([-0-9]+)\"").matcher(first);
    assertThat(mark.find()).isTrue();
    assertThat(ask("GET", "/parts?have=nodes:" + mark.group(1) + ",x,x", "", host(), token()))
        .contains("\"ranks\":\"<h2>")
        .doesNotContain("\"nodes\":\"<h2>");
    assertThat(ask("GET", "/parts?have=nodes:1", "", host(), token())).contains("\"nodes\":\"<h2>");
  }

  @Test
  void givenTextOfOthers_whenShown_thenItStaysText() throws Exception {
    assertThat(ask("GET", "/parts", "", host(), token()))
        .contains("&lt;script&gt;")
        .doesNotContain("<script>", "\\u001b", "[2J");
    for (var line : ask("GET", "/metrics", "", host(), token()).split("\r\n\r\n")[1].split("\n")) {
      assertThat(line).matches("# (HELP|TYPE) .*|muster_[a-z_]+\\{.*run=\"run\".*} [-0-9.E]+");
    }
  }

  @Test
  void givenTheOutputOfAWorker_whenAsked_thenItsEndAndNoOtherFile() throws IOException {
    var logs = Files.createDirectories(folder.logs(WorkerId.parse("n0/1")));
    Files.writeString(logs.resolve("stderr.log"), "x".repeat(100_000) + "the end");
    assertThat(ask("GET", "/output?worker=n0%2F1", "", host(), token()))
        .contains("xxx", "the end")
        .hasSizeLessThan(70_000);
    for (var other : List.of("", "?worker=", "?worker=../../x/1", "?worker=%zz", "?worker=n5/1")) {
      assertThat(ask("GET", "/output" + other, "", host(), token()))
          .as(other)
          .containsPattern("no worker|no such worker|no output|400 ");
    }
  }

  @Test
  void givenTheEnd_whenThePageIsWritten_thenItSaysWhatTheResultSays() throws Exception {
    outlet.progress(progress(RunState.FAILED));
    var logs = Files.createDirectories(folder.logs(WorkerId.parse("n0/1")));
    Files.writeString(logs.resolve("stdout.log"), " 10 %\r 20 %\n" + EVIL + "\nits last line");
    var result = failed(EVIL);
    outlet.result(result);
    assertThat(folder.report())
        .content()
        .contains("<h1>Failed, after step", "facts\">&lt;script&gt;", "at &lt;b&gt;here&lt;/b&gt;")
        .contains("Last output of worker n0/1", "\n 20 %\n&lt;script&gt;", "its last line<")
        .doesNotContain("<script", "<button", "10 %", "\u001b");
    var again = RunRecord.of(folder, JobSpecReader.read(List.of(), Map.of()).job());
    assertThat(again.account().sum()).isEqualTo(again.account().allocated());
  }

  @Test
  void givenAFolderThatIsGone_whenTheRunEnds_thenNothingElseFails() throws Exception {
    var other = RunFolder.create(temp.resolve("other"));
    var lost = open(other);
    lost.newest();
    try (var files = Files.walk(other.root())) {
      files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
    }
    lost.progress(progress(RunState.RUNNING));
    lost.result(failed("lost"));
    lost.close();
    assertThat(other.root()).doesNotExist();
  }
}
