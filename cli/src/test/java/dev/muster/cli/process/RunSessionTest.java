package dev.muster.cli.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.cli.UserError;
import dev.muster.cli.console.Screen;
import dev.muster.cli.torchrun.RankOutput;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.SpecFixtures;
import dev.muster.protocol.run.AgentFile;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** The command's side of a run against processes that keep or break the contract of a master. */
@Timeout(120)
@Tag("slow")
class RunSessionTest {
  private static final int RESTARTS = 2;

  @TempDir Path temp;
  private final ByteArrayOutputStream out = new ByteArrayOutputStream();
  private final Interrupts interrupts = Interrupts.none();
  private RunFolder folder;
  private List<String> agent = List.of("true");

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
            "the master has died 3 times within 5 minutes",
            "./muster run --resume " + folder.root());
    assertThat(out.toString().split("the master died", -1)).hasSize(1 + RESTARTS);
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
            "if mkdir \"$0/first-agent\"; then exit 9; fi; touch \"$0/second-agent\"; sleep 1000",
            folder.root().toString());
    assertThat(follow("await-agent", true)).isZero();
    assertThat(out.toString())
        .contains("agent n0 died (exit value 9): restarting it", "succeeded: because");
  }

  @Test
  void givenAnAgentThatDiesAgainAndAgain_whenLookedAfter_thenThatIsSaidAndNoOtherIsStarted()
      throws Exception {
    agent = List.of("sh", "-c", "exit 9");
    var processes = processes("succeed");
    processes.startAgent(new NodeId("n0"), 1, new MasterFile(1, "127.0.0.1", 1, 1, 1));
    var said = new ArrayList<String>();
    while (said.stream().noneMatch(line -> line.contains("not restarting it"))) {
      said.addAll(processes.restartAgents());
    }
    assertThat(said).hasSize(RESTARTS + 1);
    assertThat(processes.restartAgents()).as("said once").isEmpty();
  }

  @Test
  void givenCtrlC_whenTheMasterObeys_thenSummaryAnd130() throws Exception {
    interrupts.raise(2);
    assertThat(follow("obey", true)).isEqualTo(130);
    assertThat(out.toString()).contains("stopping at the next step", "cancelled: because");
  }

  @Test
  void givenASecondCtrlC_whenTheMasterIgnoresTheFirst_thenAllIsKilled() throws Exception {
    interrupts.raise(2);
    interrupts.raise(2);
    var processes = processes("ignore");
    processes.startMaster("127.0.0.1", 0, TimeUnit.MINUTES.toNanos(1));
    assertThat(session(processes, true).follow()).isEqualTo(130);
    assertThat(processes.masterAlive()).isFalse();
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
    var processes = processes("succeed");
    var session = session(processes, false).afterOldEvents();
    processes.startMaster("127.0.0.1", 0, TimeUnit.MINUTES.toNanos(1));
    assertThat(session.follow()).isZero();
    assertThat(out.toString()).contains("[rank 0] hello from a worker").doesNotContain("old");
  }

  @Test
  void givenAFormerAgentThatGivesUp_whenResumed_thenAnotherTakesItsPlace() throws Exception {
    var former = new ProcessBuilder("sleep", "100").start();
    RunFiles.write(
        folder.agent(new NodeId("n0")),
        new AgentFile(former.pid(), "n0", System.currentTimeMillis()));
    var processes = processes("succeed");
    var master = new MasterFile(1, "127.0.0.1", 1, 1, 1);
    processes.startAgent(new NodeId("n0"), 1, master);
    processes.restartAgents();
    assertThat(folder.agentLog(new NodeId("n0"))).doesNotExist();
    former.destroyForcibly().waitFor();
    processes.restartAgents();
    assertThat(folder.agentLog(new NodeId("n0"))).exists();
  }

  /** A pager that nobody pages, Ctrl-S. */
  @Test
  void givenAConsoleThatStandsStill_whenCtrlC_thenTheRunIsStoppedAllTheSame() throws Exception {
    var processes = processes("obey");
    processes.startMaster("127.0.0.1", 0, TimeUnit.MINUTES.toNanos(1));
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
    interrupts.raise(2);
    var screen = new Screen(new PrintStream(still, true), 0);
    assertThat(session(processes, false, screen).follow()).isEqualTo(130);
    assertThat(processes.masterAlive()).isFalse();
  }

  @Test
  void givenAMasterThatCannotStart_whenStarted_thenItsLastWordsAreInTheError() {
    assertThatThrownBy(
            () -> processes("refuse").startMaster("127.0.0.1", 0, TimeUnit.MINUTES.toNanos(1)))
        .isInstanceOf(UserError.class)
        .hasMessageContaining("exitCode=1")
        .hasMessageContaining("port in use");
  }

  @Test
  void givenAgentsThatStartWithTheMaster_whenItCannotStart_thenTheyAreEnded() {
    var mark = temp.resolve("agent").toString();
    agent = List.of("sh", "-c", "kill -STOP $$", mark);
    var nodes = List.of(new NodeId("n0"));
    assertThatThrownBy(() ->
            processes("refuse").startAll("127.0.0.1", 0, nodes, 1, TimeUnit.MINUTES.toNanos(1)))
        .hasMessageContaining("port in use");
    assertThat(folder.agentLog(nodes.getFirst())).exists();
    assertThat(ProcessHandle.current().children())
        .noneMatch(child -> child.info().commandLine().orElse("").contains(mark));
  }

  private int follow(String what, boolean reportsSteps) throws Exception {
    var processes = processes(what);
    var master = processes.startMaster("127.0.0.1", 0, TimeUnit.MINUTES.toNanos(1));
    processes.startAgent(new NodeId("n0"), 1, master);
    return session(processes, reportsSteps).follow();
  }

  private RunSession session(RunProcesses processes, boolean reportsSteps) throws IOException {
    return session(processes, reportsSteps, new Screen(new PrintStream(out, true), 0));
  }

  private RunSession session(RunProcesses processes, boolean reportsSteps, Screen screen)
      throws IOException {
    return new RunSession(
        folder,
        processes,
        interrupts,
        screen,
        SpecFixtures.cpuWorker(reportsSteps, List.of("x"), Map.of(), Map.of(), 1 << 20),
        RankOutput.ALL,
        new AttemptFolders(folder, null));
  }

  private RunProcesses processes(String what) {
    var java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    var classPath = System.getProperty("java.class.path");
    return new RunProcesses(
        folder,
        new ServiceCommands() {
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
        },
        RESTARTS);
  }
}
