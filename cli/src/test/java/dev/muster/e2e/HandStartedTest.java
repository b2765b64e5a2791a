package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.tls.Token;
import dev.muster.protocol.wire.Secret;
import dev.muster.worker.link.FreePort;
import dev.muster.worker.link.HostEnrollment;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * A master and an agent that a person starts, the agent in a folder of its own as on another host.
 */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class HandStartedTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private RunFolder folder(String name) {
    return new RunFolder(muster.directory().resolve(ProcessTable.unique(name)));
  }

  private MusterProcess master(RunFolder folder, String... more) {
    return master(folder, 60, more);
  }

  private MusterProcess master(RunFolder folder, int steps, String... more) {
    var arguments = new ArrayList<>(List.of("master", "--run-dir", folder.root().toString()));
    arguments.addAll(List.of(SmallModel.flags(2, steps, more)));
    return muster.command(folder, arguments.toArray(String[]::new));
  }

  private MusterProcess agent(RunFolder of, Path secret, String run) throws IOException {
    var address =
        Await.value(Await.LONG, () -> RunFiles.read(of.master(), MasterFile.class)).orElseThrow();
    return muster.command(
        of,
        "agent",
        "--join",
        "127.0.0.1:" + address.port(),
        "--secret",
        secret.toString(),
        "--run",
        run,
        "--node",
        "farm",
        "--slots",
        "2");
  }

  @Test
  void
      givenAMasterAndAnAgentStartedByHand_whenTheyMeet_thenTheModelIsTrainedAlsoAfterTheMasterDied()
          throws IOException {
    var folder = folder("hand");
    var master = master(folder, 500, "--spares", "0", SmallModel.SLOW);
    var elsewhere = Files.createDirectory(muster.directory().resolve("elsewhere"));
    Await.that(Await.LONG, () -> Files.exists(folder.master()));
    var wrong = elsewhere.resolve("wrong");
    Secret.random().write(wrong);
    var stranger = agent(folder, wrong, folder.run().name());
    assertThat(stranger.awaitExit()).isEqualTo(1);
    assertThat(stranger.output()).contains("the master does not know the secret of this run");
    var secret =
        Files.copy(
            folder.secret(), elsewhere.resolve("secret"), StandardCopyOption.COPY_ATTRIBUTES);
    var lost = agent(folder, secret, "another-run");
    assertThat(lost.awaitExit()).isEqualTo(1);
    assertThat(lost.output()).contains("it serves another run; check the address and the run id");

    var agent = agent(folder, secret, folder.run().name());
    master.awaitProgress("step 20", p -> p.step() >= 20);
    assertThat(ProcessTable.kill(master.masterPid())).isTrue();
    assertThat(agent.awaitExit()).isZero();
    assertThat(master.awaitExit()).isZero();
    assertThat(master.awaitResult().state()).isEqualTo(RunState.SUCCEEDED);
    assertThat(master.output())
        .contains(
            "the master died (exit value 137): restarting it",
            "link refused",
            "the other end may have another secret",
            "another run: expected=" + folder.run() + " actual=another-run");
    assertThat(elsewhere.resolve("samples")).isNotEmptyDirectory();
    assertThat(new RunFolder(elsewhere).shared()).doesNotExist();
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void givenAgentsWithTheSecretAndTwoFolders_whenTheRunEnds_thenEachHasWholeCheckpoint(
      boolean firstIsInMastersFolder) {
    var run = folder("apart");
    var master = master(run, 20, "--spares", "0", "--no-node-trials");
    var folders = List.of(firstIsInMastersFolder ? run : elsewhere(run, "a"), elsewhere(run, "b"));
    join(master, folders.getFirst(), "a");
    join(master, folders.getLast(), "b");

    assertThat(master.awaitExit()).as(master.output()).isZero();
    assertThat(master.output()).contains("the nodes share no checkpoint folder");
    assertThat(folders)
        .allSatisfy(own -> assertThat(own.checkpoints().resolve("step-20/manifest.json")).exists());
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void givenScriptThatCallsSave_whenItsNodesShareNoFolder_thenItIsWarnedOnce(boolean isShared) {
    var run = folder("saves");
    var line =
        "master --run-dir %s --workers 2 --no-node-trials %s %s"
            .formatted(run.root(), Torch.python(), Torch.script("saves.py"));
    var master = muster.command(run, line.split(" "));
    var first = join(master, run, "a");
    var second = join(master, isShared ? run : elsewhere(run, "b"), "b");

    assertThat(master.awaitExit()).as(master.output()).isZero();
    assertThat(List.of(first.awaitExit(), second.awaitExit())).containsOnly(0);
    assertThat((first.output() + second.output()).lines())
        .filteredOn(each -> each.contains("these saves stay in host memory"))
        .hasSize(isShared ? 0 : 1);
  }

  private RunFolder elsewhere(RunFolder run, String node) {
    return new RunFolder(muster.directory().resolve(node).resolve(run.run().name()));
  }

  private MusterProcess join(MusterProcess master, RunFolder own, String node) {
    var run = master.folder();
    int port = master.await("its port", () -> RunFiles.read(run.master(), MasterFile.class)).port();
    var line =
        "agent --join 127.0.0.1:%d --secret %s --run-dir %s --slots 1 --node %s --host %s"
            .formatted(port, run.secret(), own.root(), node, node);
    return muster.command(own, line.split(" "));
  }

  /** A master of a group, though of one. */
  @Test
  void givenMastersWithACommonLog_whenTheirTokenIsReplaced_thenOnlyTheNewOneLetsHostsJoin()
      throws IOException {
    var folder = folder("group");
    var founding = Token.founding();
    muster.environment("MUSTER_TOKEN", founding.text());
    var at = new InetSocketAddress("127.0.0.1", freePort());
    var master =
        master(folder, "--masters", "127.0.0.1:" + at.getPort(), "--service-restarts", "0");
    assertThat(Await.that(Await.LONG, () -> joins(founding, at))).as(master.output()).isTrue();

    var run = folder.root().toString();
    var rotation = muster.command(folder, "token", run, "--rotate");
    assertThat(rotation.awaitExit()).as(rotation.output()).isZero();
    var next = Token.parse(rotation.output().strip().replaceAll("(?s).* ", ""));
    assertThat(joins(founding, at)).isFalse();
    assertThat(joins(next, at)).isTrue();

    assertThat(muster.command(folder, "token", run, "--withdraw").awaitExit()).isZero();
    assertThat(joins(next, at)).isFalse();
  }

  @Test
  void givenMastersWhoseRunHasFailed_whenStartedByTheSameCommand_thenTheRunResumes()
      throws IOException {
    var folder = folder("again");
    muster.environment("MUSTER_TOKEN", Token.founding().text());
    var mended = muster.directory().resolve("mended");
    var flags = "master --masters 127.0.0.1:%d --service-restarts 0 --workers 1 --max-restarts 0";
    var line = new ArrayList<>(List.of(flags.formatted(freePort()).split(" ")));
    line.addAll(List.of("--run-dir", folder.root().toString(), "test", "-e", mended.toString()));

    var first = muster.command(folder, line.toArray(String[]::new));
    agent(folder, folder.secret(), folder.run().name()).awaitExit();
    assertThat(first.awaitExit()).as(first.output()).isNotZero();
    Files.createFile(mended);
    var second = muster.command(folder, line.toArray(String[]::new));
    var agent = agent(folder, folder.secret(), folder.run().name());

    assertThat(second.awaitExit()).as(second.output()).isZero();
    assertThat(agent.awaitExit()).isZero();
    assertThat(folder.formerResult(1)).exists();
  }

  private static boolean joins(Token token, InetSocketAddress master) {
    try {
      return HostEnrollment.with(token, master).admission().run() != null;
    } catch (IOException refused) {
      return false;
    }
  }

  static int freePort() throws IOException {
    return FreePort.pick();
  }

  /** The line is typed as it is shown, after the program's own name. */
  @Test
  void givenARunWithoutAgents_whenTheLineThatItShowsIsTyped_thenItGoesOn() {
    var run = muster.run(SmallModel.flags(2, 10, "--agents", "0", "--spares", "0"));
    assertThat(Await.that(Await.LONG, () -> run.output().contains("together they need 2 slots")))
        .as(run.output())
        .isTrue();
    String shown =
        run.output()
            .lines()
            .map(String::strip)
            .filter(line -> line.startsWith("./muster agent "))
            .findFirst()
            .orElseThrow();
    var agent = muster.command(run.folder(), shown.substring("./muster ".length()).split(" "));
    assertThat(agent.awaitExit()).isZero();
    assertThat(run.awaitExit()).isZero();
    assertThat(run.awaitResult().state()).isEqualTo(RunState.SUCCEEDED);
  }

  @Test
  void givenAnAddressOfAnotherHost_whenAMasterIsToListenOnIt_thenItRefusesAndWritesNothing() {
    var folder = folder("open");
    var master = master(folder, "--listen", "198.18.7.7:0");
    assertThat(master.awaitExit()).isEqualTo(1);
    assertThat(master.output())
        .startsWith("muster: cannot listen: address=198.18.7.7:0")
        .contains("an address of this host")
        .hasLineCount(1);
    assertThat(folder.root()).doesNotExist();
  }

  @Test
  void givenAFolderThatHasItsJob_whenAMasterIsGivenAnother_thenItRefuses() {
    var folder = folder("busy");
    var first = master(folder);
    assertThat(Await.that(Await.LONG, () -> Files.exists(folder.master()))).isTrue();
    var second = master(folder);
    assertThat(second.awaitExit()).isEqualTo(2);
    assertThat(second.output()).contains("the run folder has its job");
    var third = muster.command(folder, "master", "--run-dir", folder.root().toString());
    assertThat(third.awaitExit()).isEqualTo(2);
    assertThat(third.output()).contains("the run has a running master");
    ProcessTable.signal(first.pid(), "TERM");
    assertThat(first.awaitExit()).isEqualTo(130);
    assertThat(first.awaitResult().state()).isEqualTo(RunState.CANCELLED);
  }
}
