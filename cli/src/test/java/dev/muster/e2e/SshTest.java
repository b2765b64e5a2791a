package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.hosts.HostsOfTest;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Launches from host a through real sshds on b, c and d, which share no working folder. */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
class SshTest {
  private static final String RUN = "exec muster run --ssh \"ssh -F $KEYS/config\" ";

  /** Host b is also known by an alias that only ssh can resolve. */
  private static final String KEYS =
      """
      cd "$KEYS"
      mkdir -p /run/sshd
      for key in host user; do ssh-keygen -q -t ed25519 -N '' -f $key; done
      echo "* $(cat host.pub)" > known
      printf '%s\\n' "IdentityFile $KEYS/user" "IdentitiesOnly yes" "IdentityAgent none" \\
        "UserKnownHostsFile $KEYS/known" "KexAlgorithms curve25519-sha256" \\
        "Host first" "HostName b" > config
      printf '%s\\n' "HostKey $KEYS/host" "AuthorizedKeysFile $KEYS/user.pub" "StrictModes no" \\
        "PidFile none" "PasswordAuthentication no" \\
        "SetEnv HOME=$KEYS XDG_CACHE_HOME=$KEYS/cache" > sshd_config
      """;

  private static final String RANK =
      """
      printf 'rank %s of %s on %s:' "$RANK" "$WORLD_SIZE" "$(hostname)"
      printf ' <%s>' "$NCCL_ODD" "$MINE" "$PRIVATE" "$@" | tr '\\n' '~'
      echo " tokens $(cat /proc/[0-9]*/cmdline 2>/dev/null | grep -ac 'mu1[.]')"
      env | grep 'mu1[.]' || :
      """;

  @RegisterExtension final HostsOfTest hostsOfTest = new HostsOfTest(4);
  @TempDir private Path temp;
  private TestHosts hosts;
  private HostShell shell;
  private Path work;
  private Path home;

  @BeforeEach
  void startServers() throws Exception {
    assertThat(Path.of("/usr/sbin/sshd")).as("install openssh-server").exists();
    work = Files.createDirectory(temp.resolve("it's $my work"));
    home = Files.createDirectory(temp.resolve("the muster"));
    hosts = hostsOfTest.up(List.of(work, home), List.of());
    shell = new HostShell(hosts, work, home, temp);
    shell.environment.put("KEYS", Files.createDirectory(temp.resolve("keys")).toString());
    shell.run("a", KEYS);
    for (var host : List.of("a", "b", "c")) {
      shell.install(hosts.disk(host, home), "same");
    }
    for (var host : List.of("b", "c", "d")) {
      var server = shell.start(host, "exec /usr/sbin/sshd -D -e -f $KEYS/sshd_config");
      server.await(() -> server.output().contains("listening"));
    }
  }

  @Test
  void givenHostsThatCannotTakePart_whenLaunched_thenEachReasonIsSaidAndNothingStarts()
      throws Exception {
    Files.writeString(hosts.disk("c", home).resolve("build"), "0 other");
    assertThat(shell.start("a", RUN + "--hosts a,b,c,d train.py").ends(1))
        .contains("4 of 4 hosts cannot take part")
        .containsPattern("a: ssh cannot log in.*\n +ssh: connect to host a .* refused")
        .contains("b: no such script: " + work.resolve("train.py"))
        .containsPattern("c: another version of Muster: expected=.* same actual=.* other")
        .containsPattern("d: cannot start .*\n.*bin/muster: No such file");
    assertThat(hosts.disk("b", work)).isEmptyDirectory();
  }

  @Test
  void givenUnequalHosts_whenLaunched_thenWordsAndVariablesArriveAsTextAndTheCodeIsTheRuns()
      throws Exception {
    for (var host : List.of("b", "c")) {
      Files.writeString(hosts.disk(host, work).resolve("rank.sh"), RANK);
    }
    Files.writeString(hosts.disk("a", work).resolve("hosts"), "first\r\nroot@c slots=2 # big\r\n");
    shell.environment.put("NCCL_ODD", "a 'b' \"$c\"\nd");
    shell.environment.put("MINE", "mine");
    shell.environment.put("PRIVATE", "private");
    var line = RUN + "--hostfile hosts --forward MINE --no-node-trials sh rank.sh \"$@\"";
    var words = " <a 'b' \"$c\"~d> <mine> <> <$(id); x> <> <@y> <--hosts> <1~2> tokens 0";
    var output = shell.start("a", line, "$(id); x", "", "@y", "--hosts", "1\n2").ends(0);
    assertThat(output.replaceAll("(?m)^(\\[\\w+]) .*?(rank \\d of)", "$1 $2"))
        .contains(
            "[first] rank 0 of 3 on b:" + words,
            "[c] rank 1 of 3 on c:" + words,
            "[c] rank 2 of 3 on c:" + words)
        .doesNotContain("mu1.");

    var named = "--name n --checkpoints " + temp.resolve("saved");
    var failing = RUN + named + " --hosts b,c --max-restarts 0 --no-node-trials sh -c 'exit $RANK'";
    assertThat(shell.start("a", failing).ends(1)).containsPattern("\\[[bc]] failed");
    assertThat(shell.start("a", RUN + "--hosts b,c --resume n").ends(1))
        .containsPattern("\\[[bc]] failed");
    assertThat(leftovers()).isEmpty();
  }

  @Test
  void givenTraining_whenTheLauncherEndsInAnyWay_thenTheStepIsSavedAndNothingIsLeft()
      throws Exception {
    var folder = new RunFolder(hosts.disk("b", work).resolve("r1"));
    var saved = "--checkpoints " + temp.resolve("saved");
    var first =
        shell.start(
            "a",
            RUN + "--hosts b,c --run-dir r1 --spares 0 --no-node-trials " + saved + " \"$@\"",
            SmallModel.flags(2, 100_000));
    first.await(() -> step(folder) > 0);
    ProcessTable.signal(first.command().pid(), "INT");
    first.ends(130);
    long step = savedStep(folder);

    var second = shell.start("a", RUN + "--hosts b,c --resume r1");
    second.await(() -> step(folder) > step);
    second.command().destroyForcibly();
    assertThat(Await.that(Await.LONG, () -> leftovers().isEmpty())).as(leftovers()).isTrue();
    assertThat(savedStep(folder)).isGreaterThan(step);
  }

  @Test
  void givenRunningRanks_whenOneConnectionDrops_thenAllEndAndTheCodeAsksForAnotherTry()
      throws Exception {
    var run = shell.start("a", RUN + "--hosts b,c --no-node-trials sh -c 'echo up; sleep 900'");
    run.await(() -> run.output().contains("[c] ") && run.output().split(" up\n", -1).length > 2);
    run.command()
        .children()
        .filter(ssh -> List.of(ssh.info().arguments().orElseThrow()).contains("c"))
        .forEach(ProcessHandle::destroyForcibly);
    assertThat(run.ends(75)).contains("lost the connection to c", "1 of 2 hosts are left");
    assertThat(Await.that(Await.LONG, () -> leftovers().isEmpty())).as(leftovers()).isTrue();
  }

  private static long step(RunFolder folder) throws IOException {
    return RunFiles.read(folder.progress(), Progress.class).map(Progress::step).orElse(0L);
  }

  private static long savedStep(RunFolder folder) throws IOException {
    var result = RunFiles.read(folder.result(), Result.class).orElseThrow();
    assertThat(result.checkpointStep()).as(result.reason()).isPositive().isEqualTo(result.steps());
    return result.steps();
  }

  /** Returns the JVMs and ranks that run on b and c. */
  private String leftovers() throws IOException {
    var list =
        "cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' ' ' | grep -ao 'bin/[j]ava\\|sleep [9]00'"
            + " || :";
    return hosts.sh("b", list) + hosts.sh("c", list);
  }
}
