package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.jmx.RemoteBeans;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** What a run exposes, and to whom: sockets, tokens, passwords, and masters of another run. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class AccessTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenElasticRanksOnOneMachine_whenTheyTrain_thenTheyListenOnLoopbackAndHaveNoToken() {
    muster.environment("PYTHON_EXEC", Torch.current());
    muster.environment("MUSTER_TOKEN", Token.founding().text());
    var script = Torch.script("listeners.py").toString();
    var run = muster.run("--elastic", "--nproc-per-node", "2", "--spares", "0", script);
    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(run.output().lines().filter(line -> line.contains("listens on [")))
        .hasSize(2)
        .allMatch(line -> line.endsWith("listens on ['127.0.0.1'], token False"));
  }

  @Test
  void givenOutputToFile_whenMasterStarts_thenNoTokenIsLoggedAndWithdrawalReplacesJmxPasswords()
      throws IOException {
    var address = freeAddresses(1).getFirst();
    var token = Token.founding();
    var master =
        master(
            ProcessTable.unique("log"), token, address, address, "-Dmuster.master.jmx=127.0.0.1:0");
    assertThat(
            Await.that(
                Await.LONG, () -> master.output().matches("(?s).*(--token|muster token) .*")))
        .as(master.output())
        .isTrue();
    var folder = master.folder();
    assertThat(master.output()).doesNotContain("mu1.").contains("muster token " + folder.root());
    var shown = muster.command(folder, "token", folder.root().toString());
    assertThat(shown.awaitExit()).isZero();
    assertThat(shown.output()).contains("--join " + address + " --token " + token.text());

    var before = RunFiles.read(folder.jmx(), RemoteBeans.Access.class).orElseThrow();
    String[] withdraw = {"token", folder.root().toString(), "--withdraw"};
    assertThat(Await.that(Await.LONG, () -> muster.command(folder, withdraw).awaitExit() == 0))
        .as("withdrawn, which needs a leader")
        .isTrue();
    var after = RunFiles.read(folder.jmx(), RemoteBeans.Access.class).orElseThrow();
    assertThat(after.url()).isEqualTo(before.url());
    assertThat(after.operator()).isNotEqualTo(before.operator());
  }

  @Test
  void givenRunFoldersOfDifferentNames_whenMastersMeet_thenBothExitAndNameThem()
      throws IOException {
    var all = freeAddresses(3);
    var token = Token.founding();
    var name = ProcessTable.unique("one");
    var otherName = ProcessTable.unique("other");
    var one = master(name, token, all.get(0), String.join(",", all));
    var other = master(otherName, token, all.get(1), String.join(",", all));
    assertRefused(one, all.get(1) + " does not match: the run folders have different names");
    assertRefused(one, "here=" + name + " there=" + otherName);
    assertRefused(other, "here=" + otherName + " there=" + name);
  }

  private static void assertRefused(MusterProcess master, String difference) {
    assertThat(master.awaitExit()).as(master.output()).isEqualTo(2);
    assertThat(master.output()).contains("the master ends: ", difference).doesNotContain("\tat ");
  }

  private MusterProcess master(String name, Token token, String own, String all, String... more) {
    var folder = new RunFolder(muster.directory().resolve(name));
    muster.environment("MUSTER_TOKEN", token.text());
    var words = new ArrayList<>(List.of("master", "--run-dir", folder.root().toString()));
    words.addAll(List.of("--masters", all, "--listen", own, "--service-restarts", "0"));
    words.addAll(List.of(SmallModel.flags(2, 10, more)));
    return muster.command(folder, words.toArray(String[]::new));
  }

  private static List<String> freeAddresses(int count) throws IOException {
    var addresses = new ArrayList<String>();
    if (count > 0) {
      try (var held = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
        addresses.add("127.0.0.1:" + held.getLocalPort());
        addresses.addAll(freeAddresses(count - 1));
      }
    }
    return addresses;
  }
}
