package dev.muster.worker.process;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.os.Gone;
import dev.muster.os.ProcessStat;
import dev.muster.protocol.Exit;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Real processes, real signals; waits are for events, the time-outs only end a broken run. */
@Timeout(60)
@Tag("slow")
class ProcessLauncherTest {
  @TempDir Path folder;
  private final BlockingQueue<String> console = new LinkedBlockingQueue<>();
  private final ProcessLauncher launcher = new ProcessLauncher(null);
  private ProcessOutput output;

  /** What the launcher said of one process. */
  private static final class Heard implements ProcessLauncher.Listener {
    final CompletableFuture<Long> pid = new CompletableFuture<>();
    final CompletableFuture<Exit> exit = new CompletableFuture<>();
    final CompletableFuture<String> failure = new CompletableFuture<>();

    @Override
    public void started(long started) {
      pid.complete(started);
    }

    @Override
    public void startFailed(String reason) {
      failure.complete(reason);
    }

    @Override
    public void ended(Exit ended, long noticedNs) {
      exit.complete(ended);
    }
  }

  @BeforeEach
  void follow() {
    output = new ProcessOutput(folder.resolve("logs"), line -> console.add("w: " + line));
  }

  @AfterEach
  void close() {
    launcher.close();
    output.end();
  }

  private Heard start(String... command) {
    return start(launcher, command);
  }

  private Heard start(ProcessLauncher by, String... command) {
    return start(by, 0, command);
  }

  private Heard start(ProcessLauncher by, long graceMs, String... command) {
    var heard = new Heard();
    by.start(
        new LaunchSpec(
            "w",
            List.of(command),
            Map.of("GREETING", "hello"),
            folder.resolve("logs"),
            false,
            graceMs * 1_000_000,
            false),
        heard);
    return heard;
  }

  /** A program that is no shell: Perl is on every Debian. */
  private static String[] perl(String script) {
    return new String[] {"perl", "-e", "$| = 1; " + script};
  }

  private String line() throws InterruptedException {
    for (int looks = 0; looks < 3000; looks++) {
      output.read();
      var line = console.poll(10, TimeUnit.MILLISECONDS);
      if (line != null) {
        return line;
      }
    }
    return null;
  }

  @Test
  void givenCommand_whenItExits_thenCodeAndOutputAreKnown() throws Exception {
    var heard = start("sh", "-c", "echo $GREETING; echo oops >&2; printf 'last words'; exit 3");
    assertThat(heard.exit.get()).isEqualTo(Exit.code(3));
    output.end();
    assertThat(List.of(line(), line(), line()))
        .containsExactlyInAnyOrder("w: hello", "w: oops", "w: last words");
    assertThat(folder.resolve("logs/stdout.log")).hasContent("hello\nlast words");
  }

  @Test
  void givenCommand_whenKilled_thenTheSignalIsNamed() throws Exception {
    var killed = start("sleep", "1000");
    launcher.kill(killed.pid.get());
    assertThat(killed.exit.get()).hasToString("SIGKILL");
    var terminated = start("sleep", "1000");
    launcher.ask(terminated.pid.get(), WorkerLauncher.SIGTERM);
    assertThat(terminated.exit.get()).hasToString("SIGTERM");
  }

  @Test
  void givenProcess_whenStarted_thenItLeadsItsOwnGroup() throws Exception {
    var heard = start("sh", "-c", "echo up; sleep 1000");
    line();
    assertThat(ProcessStat.of(heard.pid.get()).orElseThrow().group()).isEqualTo(heard.pid.get());
  }

  @Test
  void givenGrandchildren_whenTheGroupIsKilled_thenTheyAreGoneToo() throws Exception {
    var heard = start("sh", "-c", "sh -c 'sleep 1000 & echo $!; wait' & wait");
    long grandchild = Long.parseLong(line().substring(3));
    launcher.kill(heard.pid.get());
    heard.exit.get();
    Gone.await(grandchild);
  }

  @Test
  void givenLeaderExits_whenGrandchildrenAreLeft_thenTheyAreKilled() throws Exception {
    var heard = start("sh", "-c", "sleep 1000 & echo $!");
    long grandchild = Long.parseLong(line().substring(3));
    assertThat(heard.exit.get()).isEqualTo(Exit.code(0));
    Gone.await(grandchild);
  }

  /** As a rank with loaders, which saves when it is told to end. */
  @Test
  void givenAProcessWithAChild_whenAsked_thenItHearsFirstAndTheChildOnceItHasEnded()
      throws Exception {
    var child = "$SIG{TERM} = sub { print \"child\\n\"; exit }; sleep 1 while 1";
    var rank = "$SIG{TERM} = sub { select undef, undef, undef, 0.3; print \"saved\\n\"; exit 5 }; ";
    var heard =
        start(perl("if (!fork) { " + child + " } " + rank + "print \"ready\\n\"; sleep 1 while 1"));
    assertThat(line()).isEqualTo("w: ready");
    launcher.ask(heard.pid.get(), WorkerLauncher.SIGTERM);
    assertThat(heard.exit.get()).isEqualTo(Exit.code(5));
    assertThat(List.of(line(), line())).containsExactly("w: saved", "w: child");
  }

  /** A script of a user that starts the trainer: it ends at once, and what it ran may save. */
  @Test
  void givenAShellAroundAProgram_whenAsked_thenTheProgramHearsAsWellAndIsAwaited()
      throws Exception {
    var trainer =
        String.join(
            "' '",
            perl("$SIG{USR1} = sub { sleep 1; print \"saved\\n\"; exit }; print \"ready\\n\"; sleep"
                    + " 1 while 1")
                .clone());
    var heard = start("sh", "-c", "'" + trainer + "'; echo never");
    assertThat(line()).isEqualTo("w: ready");
    launcher.ask(heard.pid.get(), 10);
    assertThat(heard.exit.get()).isEqualTo(Exit.signal(10));
    assertThat(line()).isEqualTo("w: saved");
  }

  @Test
  void givenADaemonInASessionOfItsOwn_whenItsProcessIsKilled_thenItIsGoneToo() throws Exception {
    var heard = start("sh", "-c", "setsid sleep 1000 & echo $!; wait");
    long daemon = Long.parseLong(line().substring(3));
    Gone.until("it has a session", () -> ProcessStat.of(daemon).orElseThrow().group() == daemon);
    launcher.kill(heard.pid.get());
    heard.exit.get();
    Gone.await(daemon);
  }

  @Test
  void givenWorkLeftBehind_whenTheProcessExitsWithZero_thenItHasTheGraceToEnd() throws Exception {
    var uploads = start(launcher, 30_000, "sh", "-c", "(sleep 0.5; echo uploaded) &");
    assertThat(uploads.exit.get()).isEqualTo(Exit.code(0));
    assertThat(line()).isEqualTo("w: uploaded");
  }

  @ParameterizedTest
  @CsvSource({"setsid, 1000000", "nohup, 100", "env, 100"})
  void givenAnUpload_whenItsProcessExitsWithZero_thenItOutlivesTheLauncher(String way, long graceMs)
      throws Exception {
    var heard = start(launcher, graceMs, "sh", "-c", way + " sleep 1000 & echo $!");
    var upload = ProcessHandle.of(Long.parseLong(line().substring(3))).orElseThrow();
    try {
      assertThat(heard.exit.get()).isEqualTo(Exit.code(0));
      launcher.close();
      assertThat(ProcessStat.of(upload.pid()).filter(stat -> !stat.zombie())).isPresent();
    } finally {
      upload.destroyForcibly();
    }
  }

  @Test
  void givenASpare_whenItExitsWithZero_thenWhatItHasStartedIsEnded() throws Exception {
    var go = folder.resolve("go");
    var script = "(trap '' TERM; exec setsid sleep 1000) & echo $!; until [ -e %s ]; do :; done";
    var heard = start(launcher, 100, "sh", "-c", script.formatted(go));
    final long daemon = Long.parseLong(line().substring(3));
    launcher.leavesNothing(heard.pid.get());
    Files.createFile(go);
    assertThat(heard.exit.get()).isEqualTo(Exit.code(0));
    Gone.await(daemon);
  }

  @Test
  void givenProcessThatIgnoresSigterm_whenKilled_thenItEnds() throws Exception {
    var heard =
        start("sh", "-c", "trap '' TERM; echo ready; while :; do sleep 0.05; echo alive; done");
    assertThat(line()).isEqualTo("w: ready");
    launcher.ask(heard.pid.get(), WorkerLauncher.SIGTERM);
    line();
    assertThat(line()).isEqualTo("w: alive"); // it went on after the signal
    assertThat(heard.exit).isNotDone();
    launcher.kill(heard.pid.get());
    assertThat(heard.exit.get()).isEqualTo(Exit.signal(9));
  }

  @Test
  void givenNoSuchProgram_whenStarted_thenTheReasonNamesIt() throws Exception {
    assertThat(start("no-such-program-here").failure.get()).contains("no-such-program-here");
  }

  @Test
  void givenNoSetsid_whenKilled_thenDescendantsAreSignalledOneByOne() throws Exception {
    try (var fallback = new ProcessLauncher(null, null)) {
      var heard = start(fallback, "sh", "-c", "sh -c 'sleep 1000 & echo $!; wait' & wait");
      long grandchild = Long.parseLong(line().substring(3));
      fallback.kill(heard.pid.get());
      heard.exit.get();
      Gone.await(grandchild);
    }
  }

  @Test
  void givenEndlessLine_whenFollowed_thenItIsCut() throws IOException {
    var lines = new ProcessOutput.Lines();
    var bytes = new byte[ProcessOutput.Lines.MAX_BYTES + 100];
    java.util.Arrays.fill(bytes, (byte) 'x');
    assertThat(lines.feed(java.nio.ByteBuffer.wrap(bytes))).isEmpty();
    assertThat(lines.feed(java.nio.ByteBuffer.wrap("\nnext".getBytes())))
        .singleElement()
        .satisfies(l -> assertThat(l).hasSize(ProcessOutput.Lines.MAX_BYTES + 3).endsWith("x..."));
    assertThat(lines.rest()).containsExactly("next");
  }
}
