package dev.muster.cli.rendezvous;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.job.Revision;
import dev.muster.protocol.tls.Token;
import dev.muster.state.storage.SmallFiles;
import dev.muster.state.storage.SmallFiles.Credential;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The files of a named run that a release stored, when this release continues it. */
class SealedRecordTest {
  private static final String SECRET = "hf_canary";

  @TempDir private Path temp;
  private Path place;
  private Token token;
  private RendezvousStore store;

  @BeforeEach
  void unpack() throws Exception {
    var archive = Path.of(getClass().getResource("/stored/a9c69ac7/loop-ddp.tar.gz").toURI());
    assertThat(new ProcessBuilder("tar", "xzf", "" + archive, "-C", "" + temp).start().waitFor())
        .isZero();
    place = temp.resolve("loop-ddp/checkpoints");
    store = RendezvousStore.at(place.toString());
    token = store.token().orElseThrow();
  }

  private RendezvousStore signed() {
    return store.signed(token.founds().orElseThrow(), "stored");
  }

  /** Writes the next record, as a node does that resumes the run. */
  private void resume() throws IOException {
    var signed = signed();
    var record = signed.record().orElseThrow();
    assertThat(signed.propose(record.next(record.attempt(), record.round(), null))).isTrue();
  }

  private List<Long> unsignedSteps() throws IOException {
    return RendezvousStore.adoption("" + place, token.secretOfRun().orElseThrow()).foreignSteps();
  }

  private void assertNoFileHas(String text) throws IOException {
    try (var files = Files.walk(place.resolve(".muster"))) {
      assertThat(files.filter(Files::isRegularFile))
          .allSatisfy(file -> assertThat(file).content().doesNotContain(text));
    }
  }

  @Test
  void givenAnEarlierRelease_whenResumed_thenItsCheckpointsAreSignedOnlyOnce() throws IOException {
    var manifest = place.resolve("step-63/manifest.json");
    final var unsigned = Files.readString(manifest);
    assertThat(unsignedSteps()).containsExactly(63L);

    resume();
    assertThat(unsignedSteps()).isEmpty();
    assertThat(place.resolve(".muster/.gitignore")).hasContent("*");
    assertNoFileHas("train.py");

    Files.writeString(manifest, unsigned);
    resume();
    assertThat(unsignedSteps()).containsExactly(63L);
  }

  @Test
  void givenAHostThatKnowsBetter_whenAnEarlierRecordIsPutBack_thenNothingIsSigned()
      throws IOException {
    Files.writeString(temp.resolve("signed"), store.place());
    store.recall(temp);
    resume();
    assertThat(unsignedSteps()).containsExactly(63L);
  }

  @Test
  void givenArguments_whenStored_thenOnlyTheKeyShowsThemAndAnyReaderRecognizesTheJob()
      throws IOException {
    var signed = signed();
    var before = signed.record().orElseThrow();
    var job = new HashMap<>(before.job());
    job.put("command", "python train.py --token " + SECRET);
    var reload = new Revision(1, List.of(SECRET), Map.of("key", SECRET));
    var attempt = new Attempt("", before.attempt().authority(), SECRET, 2, true);
    var record =
        new RunRecord(3, "stored", before.id(), job, 2, attempt, before.round(), null, reload);
    signed.propose(record);
    signed.revision(record).write(reload);

    assertNoFileHas(SECRET);
    assertThat(signed.record()).contains(record);
    assertThat(signed.revision(record).read()).contains(reload);
    var stranger = store.record().orElseThrow();
    assertThat(JobIdentity.difference(stranger.job(), job)).isEmpty();
    assertThat(JobIdentity.difference(stranger.job(), before.job())).contains("command");

    Files.delete(place.resolve(".muster/token"));
    assertThat(RunSigning.of(store).revision()).isEqualTo(reload.withNumberOnly());
    assertThat(RunSigning.of(store, token).revision()).isEqualTo(reload);
  }

  @Test
  void givenALastingCredential_whenAnotherHostHasItToo_thenItFindsTheToken() throws IOException {
    final var record = store.record().orElseThrow();
    Files.delete(place.resolve(".muster/token"));
    bucket(new Credential("me", "my secret")).keep(token);

    assertNoFileHas(token.text());
    assertThat(bucket(new Credential("me", "my secret")).of(record)).contains(token);
    assertThat(bucket(new Credential("me", "a guess")).of(record)).isEmpty();
    assertThat(bucket(null).of(record)).isEmpty();
  }

  private BucketToken bucket(Credential credential) throws IOException {
    var files = Storages.smallFiles(place.toString());
    return new BucketToken(
        (SmallFiles)
            Proxy.newProxyInstance(
                getClass().getClassLoader(),
                new Class<?>[] {SmallFiles.class},
                (_, method, arguments) ->
                    method.getName().equals("lastingCredential")
                        ? Optional.ofNullable(credential)
                        : method.invoke(files, arguments)));
  }
}
