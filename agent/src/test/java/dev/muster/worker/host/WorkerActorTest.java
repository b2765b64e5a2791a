package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.ExitEvidence;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.RunId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.local.LocalClient;
import dev.muster.worker.local.LocalServer;
import dev.muster.worker.process.LaunchSpec;
import dev.muster.worker.process.ProcessLauncher;
import dev.muster.worker.process.WorkerLauncher;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.pekko.actor.testkit.typed.javadsl.TestProbe;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The actor with a real process and a real socket. A probe stands for the agent's core. */
@Timeout(60)
class WorkerActorTest {
  private static final WorkerId ID = new WorkerId(new NodeId("n0"), 3);
  private static final ToWorker.Welcome WELCOME =
      new ToWorker.Welcome(1, "r", "/page", "/shm", "/log", 1, 2, 3, Map.of());

  @TempDir Path folder;
  private final TestProbe<AgentEvent> core = TestActors.KIT.createTestProbe();
  private final TestProbe<String> console = TestActors.KIT.createTestProbe();
  private final ProcessLauncher launcher = new ProcessLauncher(null);
  private final Set<String> throwsIn = ConcurrentHashMap.newKeySet();
  private LocalServer server;
  private volatile WorkerProcess process;

  private final class Node implements WorkerActor.Node {
    private void pass(String place) {
      if (throwsIn.contains(place)) {
        throw new IllegalStateException("planted in " + place);
      }
    }

    @Override
    public void post(AgentEvent event) {
      core.ref().tell(event);
    }

    @Override
    public void start(WorkerId id, LaunchSpec spec, WorkerLauncher.Listener listener) {
      launcher.start(spec, listener);
    }

    @Override
    public void started(WorkerId id, long pid) {
      pass("started");
    }

    @Override
    public void heard(WorkerId id, FromWorker message) {
      pass("heard");
      post(new AgentEvent.Said(id, message));
    }

    @Override
    public void print(WorkerId id, String line) {
      console.ref().tell(line);
    }

    @Override
    public Path page(WorkerId id) {
      return folder.resolve("page");
    }

    @Override
    public ExitEvidence evidence(long oomKillsAtLaunch) {
      pass("evidence");
      return ExitEvidence.NONE;
    }

    @Override
    public long release(WorkerId id) {
      pass("release");
      return 7;
    }

    @Override
    public void exited(WorkerId id) {
      pass("exited");
    }
  }

  @BeforeEach
  void listen() throws Exception {
    server = new LocalServer(folder.resolve("sock"), (_, _, offered) -> process.offer(offered));
  }

  @AfterEach
  void close() throws Exception {
    launcher.close();
    server.close();
  }

  private void spawn(String... command) throws Exception {
    var job = JobSpecReader.read(List.of(), Map.of()).job();
    var launch = new AgentAction.LaunchProcess(ID, null, new RunId("r"), job, Optional.empty());
    var spec = new LaunchSpec("n0/3", List.of(command), Map.of(), folder, false, 0, false);
    process = new WorkerProcess(launch, spec, WELCOME, "token", 0);
    process.actor = TestActors.KIT.spawn(WorkerActor.of(process, launcher, new Node()));
  }

  private long start(String... command) throws Exception {
    spawn(command);
    process.actor.tell(new WorkerActor.Start());
    return core.expectMessageClass(AgentEvent.WorkerStarted.class).pid();
  }

  private LocalClient hello() throws Exception {
    var client = new LocalClient(folder.resolve("sock"));
    client.say(new FromWorker.Hello(1, "n0/3", "token", 1, 1));
    return client;
  }

  private LocalClient connected() throws Exception {
    var client = hello();
    assertThat(client.hear()).isEqualTo(WELCOME);
    core.expectMessage(new AgentEvent.Connected(ID));
    return client;
  }

  private void assertEndsWith(Exit exit) {
    assertThat(core.expectMessageClass(AgentEvent.WorkerEnded.class).exit()).isEqualTo(exit);
    core.expectTerminated(process.actor);
  }

  @Test
  void givenProcess_whenItExits_thenAllItsOutputIsPrintedBeforeTheActorStops() throws Exception {
    start("sh", "-c", "echo first; printf last");
    assertEndsWith(Exit.code(0));
    assertThat(console.receiveSeveralMessages(2)).containsExactly("first", "last");
  }

  @Test
  void givenSignalBeforeTheStart_whenTheProcessRuns_thenItGetsIt() throws Exception {
    spawn("sleep", "1000");
    process.actor.tell(
        new WorkerActor.Signal(new AgentAction.Signal(ID, AgentAction.Signal.Kind.KILL)));
    process.actor.tell(new WorkerActor.Start());
    core.expectMessageClass(AgentEvent.WorkerStarted.class);
    assertEndsWith(Exit.signal(9));
  }

  @Test
  void givenConnectedWorker_whenASecondSaysItsName_thenTheSecondIsClosed() throws Exception {
    start("sleep", "1000");
    try (var first = connected();
        var second = hello()) {
      assertThat(second.hear()).isNull();
      first.say(new FromWorker.Joined(4));
      core.expectMessage(new AgentEvent.Said(ID, new FromWorker.Joined(4)));
    }
    core.expectMessage(new AgentEvent.Disconnected(ID, "end of file"));
    connected().close();
  }

  @Test
  void givenTheSocketStaysOpen_whenTheProcessEnds_thenWhatItSaidComesBeforeTheEnd()
      throws Exception {
    long pid = start("sleep", "1000");
    try (var client = connected()) {
      client.say(new FromWorker.Joined(4));
      launcher.kill(pid);
      core.expectMessage(new AgentEvent.Said(ID, new FromWorker.Joined(4)));
      core.expectMessage(new AgentEvent.Disconnected(ID, "end of file"));
      assertEndsWith(Exit.signal(9));
    }
  }

  @Test
  void givenExceptionAtAMessage_thenTheProcessIsKilledAndItsEndIsReported() throws Exception {
    final long pid = start("sleep", "1000");
    throwsIn.add("heard");
    try (var client = connected()) {
      client.say(new FromWorker.Joined(4));
      assertThat(client.hear()).isNull();
    }
    assertThat(core.expectMessageClass(AgentEvent.Disconnected.class).reason()).contains("actor");
    assertEndsWith(Exit.signal(9));
    assertThat(ProcessHandle.of(pid)).isEmpty();
  }

  @Test
  void givenExceptionAtTheStart_thenTheProcessIsKilledAndItsEndIsReported() throws Exception {
    throwsIn.add("started");
    spawn("sleep", "1000");
    process.actor.tell(new WorkerActor.Start());
    assertEndsWith(Exit.signal(9));
  }

  @ParameterizedTest
  @ValueSource(strings = {"exited", "evidence", "release"})
  void givenExceptionAtTheExit_thenTheEndIsStillReported(String place) throws Exception {
    throwsIn.add(place);
    launcher.kill(start("sleep", "1000"));
    assertEndsWith(Exit.signal(9));
  }

  @Test
  void givenRunningProcess_whenItsActorIsStopped_thenItIsKilled() throws Exception {
    var running = ProcessHandle.of(start("sleep", "1000")).orElseThrow();
    TestActors.KIT.stop(process.actor);
    assertThat(running.onExit().get().isAlive()).isFalse();
  }
}
