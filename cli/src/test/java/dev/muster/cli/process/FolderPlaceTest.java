package dev.muster.cli.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.cli.UserError;
import dev.muster.cli.console.Screen;
import dev.muster.cli.torchrun.RankOutput;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.run.AgentFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The command's side of a run against processes that keep or break the contract of a master. */
@Timeout(120)
@Tag("slow")
class FolderPlaceTest {
  private static final int RESTARTS = 2;

  @TempDir Path temp;
  private final ByteArrayOutputStream out =
      new ByteArrayOutputStream() {
        @Override
        public synchronized void write(byte[] bytes, int from, int length) {
          super.write(bytes, from, length);
          notifyAll();
        }
      };
  private final Interrupts interrupts = Interrupts.none();
  private RunFolder folder;
  private List<String> agent = List.of("true");
  private String host =
      "192.0.2.1"; // Agents wait for a master beyond loopback. No socket is opened.
  private FolderPlace.Opening opening = _ -> {};

  @BeforeEach
  void makeFolder() throws Exception {
    folder = RunFolder.create(temp.resolve("r1"));
  }

  @Test
  void givenAJobThatSucceeds_whenFollowed_thenEventsOutputAndSummaryAreShown() throws Exception {
    assertThat(follow("succeed", false)).isZero();
    assertThat(out.toString())
        .contains(
            "rank 2 (n0/2) lost: SIGKILL", "[rank 0] hello from a worker", "succeeded: because")
        .doesNotContain("not for people");
  }

  @Test
  void givenAManagedJobThatFails_whenFollowed_thenFirstCauseWithTraceAndItsExitCode()
      throws Exception {
    assertThat(follow("fail", true)).isEqualTo(1);
    assertThat(out.toString())
        .contains("boom (rank 1, worker n0/1, step 7)", "at trainer", "(exit code 1)")
        .doesNotContain("hello from a worker");
  }

  @Test
  void givenAMasterThatDiesAgainAndAgain_whenFollowed_thenRequeueAndTheWayToResume()
      throws Exception {
    assertThat(follow("die", true)).isEqualTo(75);
    assertThat(out.toString())
        .contains(
            "the master died (exit value 137): not restarting it",
            "./muster run --resume " + folder.root());
    assertThat(out.toString().split(": restarting it", -1)).hasSize(1 + RESTARTS);
  }

  @Test
  void givenAMasterThatDiesOnce_whenFollowed_thenAnotherOneGoesOn() throws Exception {
    assertThat(follow("die-once", true)).isZero();
    assertThat(out.toString())
        .contains("the master died (exit value 137): restarting it", "succeeded: because");
  }

  @Test
  void givenAnAgentThatDies_whenFollowed_thenAnotherOneIsStarted() throws Exception {
    agent =
        List.of(
            "sh",
            "-c",
            "if mkdir \"$0/first-agent\"; then exit 9; fi;"
                + " touch \"$0/second-agent\"; exec sleep 1000",
            folder.root().toString());
    assertThat(follow("await-agent", true)).isZero();
    assertThat(out.toString())
        .contains("agent n0 died (exit value 9): restarting it", "succeeded: because");
  }

  @Test
  void givenAnAgentThatDiesAgainAndAgain_whenFollowed_thenItIsGivenUpAndTheRunGoesOn()
      throws Exception {
    agent = List.of("sh", "-c", "exit 9");
    var run = inBackground("await-agent");
    awaitOutput("not restarting it");
    Files.createFile(folder.root().resolve("second-agent"));
    assertThat(run.get()).isZero();
    assertThat(out.toString().lines().filter(line -> line.startsWith("agent n0 died")))
        .hasSize(RESTARTS + 1);
    assertThat(out.toString()).doesNotContain("stopping");
  }

  @Test
  void givenAgentsThatLeaveInOrder_whenFollowed_thenTheRunIsStopped() throws Exception {
    assertThat(follow("obey", true)).isZero();
    assertThat(out.toString()).contains("all agents of this run have left", "stopped: because");
  }

  @Test
  void givenCtrlC_whenTheMasterObeys_thenSummaryAnd130() throws Exception {
    interrupts.raise(2);
    assertThat(follow("obey", true)).isEqualTo(130);
    assertThat(out.toString()).contains("stopping at the next step", "stopped: because");
  }

  @Test
  void givenASecondCtrlC_whenTheMasterIgnoresTheFirst_thenAllIsKilled() throws Exception {
    interrupts.raise(2);
    interrupts.raise(2);
    assertThat(follow("ignore", true)).isEqualTo(130);
    assertThat(out.toString()).contains("killed; files " + folder.root());
    assertNoProcessWith(folder.root().toString());
  }

  @Test
  void givenAWorkerThatPrintsMuch_whenItEnds_thenAllOfItIsShown_alsoALineWithoutAnEnd()
      throws Exception {
    assertThat(follow("print", false)).isZero();
    assertThat(out.toString().lines().filter(line -> line.equals("[rank 0] " + "x".repeat(99))))
        .hasSize(FakeMaster.LINES);
    assertThat(out.toString()).contains("\n[rank 0] last words\nsucceeded: because");
  }

  @Test
  void givenARunThatIsResumed_whenFollowed_thenOldOutputIsNotShownAgain() throws Exception {
    var logs = Files.createDirectories(folder.logs().resolve("n0-0"));
    Files.writeString(logs.resolve("stdout.log"), "old\n");
    Files.writeString(logs.resolve("stderr.log"), "old, too\n");
    assertThat(follow("succeed", false)).isZero();
    assertThat(out.toString()).contains("[rank 0] hello from a worker").doesNotContain("old");
  }

  @Test
  void givenAFormerAgentThatGivesUp_whenResumed_thenAnotherTakesItsPlace() throws Exception {
    var former = new ProcessBuilder("sleep", "100").start();
    RunFiles.write(
        folder.agent(new NodeId("n0")),
        new AgentFile(former.pid(), "n0", System.currentTimeMillis()));
    agent = List.of("touch", folder.root().resolve("second-agent").toString());
    final var run = inBackground("await-agent");
    awaitOutput("hello from a worker");
    assertThat(folder.agentLog(new NodeId("n0"))).doesNotExist();
    former.destroyForcibly().waitFor();
    assertThat(run.get()).isZero();
  }

  /** The console is blocked, as by a pager or Ctrl-S. */
  @Test
  void givenAConsoleThatStandsStill_whenCtrlC_thenTheRunIsStoppedAllTheSame() throws Exception {
    var never = new CountDownLatch(1);
    var still =
        new OutputStream() {
          @Override
          public void write(int b) throws IOException {
            try {
              never.await();
            } catch (InterruptedException e) {
              throw new IOException(e);
            }
          }
        };
    opening = _ -> interrupts.raise(2);
    var screen = new Screen(new PrintStream(still, true), 0);
    assertThat(follow("obey", false, screen)).isEqualTo(130);
    assertNoProcessWith(folder.root().toString());
  }

  @Test
  void givenAMasterThatCannotStart_whenStarted_thenItsLastWordsAreInTheError() {
    assertThatThrownBy(() -> follow("refuse", true))
        .isInstanceOf(UserError.class)
        .hasMessageContaining("exitCode=1")
        .hasMessageContaining("port in use");
  }

  @Test
  void givenAgentsThatStartWithTheMaster_whenItCannotStart_thenTheyAreEnded() {
    var mark = temp.resolve("agent").toString();
    agent = List.of("sh", "-c", "kill -STOP $$", mark);
    host = "127.0.0.1";
    assertThatThrownBy(() -> follow("refuse", true)).hasMessageContaining("port in use");
    assertThat(folder.agentLog(new NodeId("n0"))).exists();
    assertNoProcessWith(mark);
  }

  private static void assertNoProcessWith(String mark) {
    assertThat(ProcessHandle.current().children())
        .noneMatch(child -> child.info().commandLine().orElse("").contains(mark));
  }

  private void awaitOutput(String text) throws InterruptedException {
    synchronized (out) {
      while (!out.toString().contains(text)) {
        out.wait();
      }
    }
  }

  private Future<Integer> inBackground(String what) {
    var run = new FutureTask<>(() -> follow(what, false));
    Thread.ofPlatform().daemon().start(run);
    return run;
  }

  private int follow(String what, boolean reportsSteps) throws Exception {
    return follow(what, reportsSteps, new Screen(new PrintStream(out, true), 0));
  }

  private int follow(String what, boolean reportsSteps, Screen screen) throws Exception {
    var settings =
        Map.of(
            "muster.job.workers",
            "1",
            "muster.worker.command",
            "[x]",
            "muster.worker.managed",
            "" + reportsSteps);
    var console = new SupervisorConsole(screen);
    var place =
        new FolderPlace(
            folder,
            JobSpecReader.read(List.of(), settings).job(),
            new FolderPlace.Crew(commands(what), host, 0, 1),
            console,
            RankOutput.ALL,
            new AttemptFolders(folder, null),
            opening);
    return new NodeSupervisor(
            place, console, interrupts, new NodeSupervisor.Terms(reportsSteps, Set.of(), RESTARTS))
        .run();
  }

  private ServiceCommands commands(String what) {
    var java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    var classPath = System.getProperty("java.class.path");
    return new ServiceCommands() {
      @Override
      public List<String> master(RunFolder run, String host, int port) {
        return List.of(
            java,
            "-XX:TieredStopAtLevel=1",
            "-cp",
            classPath,
            FakeMaster.class.getName(),
            run.root().toString(),
            what);
      }

      @Override
      public List<String> agent(RunFolder run, NodeId node, int slots, String host, int port) {
        return agent;
      }
    };
  }
}
