package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.cli.rendezvous.RunSigning;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

/** Tokens and signatures, on the files of a named run that a release stored. */
class RunTokenTest {
  private static final Revision RELOAD = new Revision(1, List.of("--lr", "1"), Map.of());

  @TempDir private Path temp;
  private Path hidden;
  private RendezvousStore store;

  @BeforeEach
  void unpack() throws Exception {
    var archive = Path.of(getClass().getResource("/stored/29a0adb9/named-trainer.tar.gz").toURI());
    assertThat(new ProcessBuilder("tar", "xzf", "" + archive, "-C", "" + temp).start().waitFor())
        .isZero();
    hidden = temp.resolve("named-trainer/checkpoints/.muster");
    store = RendezvousStore.at(hidden.getParent().toString());
    store.keep("revision.json", RunJson.bytes(RELOAD));
  }

  private Path chmod(String file, String mode) throws IOException {
    return Files.setPosixFilePermissions(
        hidden.resolve(file), PosixFilePermissions.fromString(mode));
  }

  private String sign(String... words) {
    var out = new StringWriter();
    assertThat(
            new CommandLine(new CheckpointsSignCommand())
                .setOut(new PrintWriter(out))
                .execute(words))
        .isZero();
    return out.toString();
  }

  private void assertRefused(RunToken token, String cause) {
    assertThatThrownBy(() -> token.record(store, "llama"))
        .hasMessageContainingAll(cause, "checkpoints sign " + store.place());
  }

  @Test
  void givenPrivateFolderWithItsToken_thenTheRunResumesWithoutAnyStep() throws Exception {
    var before = store.record().orElseThrow();
    var record = RunToken.of(store, null).record(store, "llama").orElseThrow();
    assertThat(record.id()).isEqualTo(before.id());
    assertThat(record.outcome()).isEqualTo(before.outcome());
    assertThat(record.revision()).isEqualTo(RELOAD);
    assertThat(record.attempt().configuration()).isEmpty();
    assertThat(record.round().holders()).isEmpty();
    assertThat(sign(store.place())).contains("steps to sign     []");
  }

  @Test
  void givenARecordWithoutItsSignature_thenNoCheckpointIsSignedUnasked() throws Exception {
    var file = hidden.resolve("record/2.json");
    var later = Files.readString(file).replaceAll("}$", ",\"revision\":null}");
    Files.writeString(file, later);
    RunToken.of(store, null).record(store, "llama");
    assertThat(sign(store.place())).contains("steps to sign     [132]");
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "record", "record/2.json", "revision.json"})
  void givenUnsignedFilesThatOthersCanWrite_thenTheyAreRefused(String file) throws Exception {
    chmod(file, "rwxrwxrwx");
    assertRefused(RunToken.of(store, null), "no valid signature");
  }

  @Test
  void givenTokenFromOutside_thenTheRunResumesOnceTheUserHasSigned() throws Exception {
    var given = new RunToken(store.token().orElseThrow(), true);
    assertThat(sign(store.place())).contains("train.py", "the arguments --lr 1", "--yes");
    assertRefused(given, "no valid signature");
    sign(store.place(), "--yes");
    assertThat(given.record(store, "llama").orElseThrow().revision()).isEqualTo(RELOAD);
  }

  @Test
  void givenNewToken_whenItHasSigned_thenTheFormerIsRefused() throws Exception {
    var former = RunToken.of(store, null);
    former.record(store, "llama");
    var next = new RunToken(Token.founding(), true);
    assertRefused(next, "token is not that of the run");
    RunSigning.of(store).sign(next.token());
    assertThat(next.record(store, "llama").orElseThrow().revision()).isEqualTo(RELOAD);
    assertRefused(former, "token is not that of the run");
  }

  @Test
  void givenLoneNodeOnAnotherHostWithoutToken_thenOnlyReloadsAndPicklesNeedTheUser()
      throws Exception {
    var file = hidden.resolve("record/2.json");
    Files.writeString(
        file, Files.readString(file).replace("\"joinable\":true", "\"joinable\":false"));
    var own = new RunToken(Token.founding(), false);
    assertRefused(own, "token is not that of the run");
    Files.delete(hidden.resolve("revision.json"));
    assertRefused(own, "lacks the token that has signed");
    Files.delete(hidden.resolveSibling("step-132/manifest.json"));
    assertThat(own.record(store, "llama")).isPresent();
  }

  @ParameterizedTest
  @ValueSource(strings = {"rw-r--r--", "rwxrwxrwx", "rw-----w-"})
  void givenStoredTokenOpenToOthers_thenItIsRefused(String mode) throws IOException {
    chmod("token", mode);
    assertThatThrownBy(() -> RunToken.of(store, null))
        .hasMessageContainingAll(mode, "MUSTER_TOKEN");
  }

  @Test
  void givenStoredTokenOfAnotherUser_thenItIsRefused() throws IOException {
    Assumptions.assumeTrue(
        Files.getAttribute(temp, "unix:uid").equals(0), "changing an owner needs root");
    Files.setAttribute(hidden.resolve("token"), "unix:uid", 54321);
    assertThatThrownBy(() -> RunToken.of(store, null)).hasMessageContaining("another user owns");
  }

  /** An fsGroup adds 0660: github.com/kubernetes/kubernetes, pkg/volume/volume_linux.go. */
  @Test
  void givenModesThatKubernetesSets_thenTheyPassOnlyInPods() throws IOException {
    var token = chmod("token", "rw-rw----");
    assertThat(new FilePrivacy(true).exposure(token)).isEmpty();
    assertThat(new FilePrivacy(false).exposure(token)).isPresent();
    assertThat(new FilePrivacy(false).exposureOfGiven(token)).as("in a private folder").isEmpty();
    var secret = Files.createTempFile(Path.of("/tmp"), "muster-secret", "");
    try {
      chmod(secret.toString(), "rw-r--r--");
      assertThat(new FilePrivacy(true).exposureOfGiven(secret)).isEmpty();
      assertThat(new FilePrivacy(false).exposureOfGiven(secret)).isPresent();
    } finally {
      Files.delete(secret);
    }
  }
}
