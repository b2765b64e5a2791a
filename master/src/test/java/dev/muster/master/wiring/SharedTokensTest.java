package dev.muster.master.wiring;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Admissions;
import dev.muster.protocol.tls.CertificateApplicant;
import dev.muster.protocol.tls.Token;
import dev.muster.protocol.wire.Secret;
import dev.muster.raft.SharedLog;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SharedTokensTest {
  private static final byte[] KEY = new CertificateApplicant().publicKey();

  /** The note in the masters' log, and the masters that receive it. */
  private final class Term implements SharedLog.Term {
    private final byte[] before = note;

    @Override
    public long number() {
      return 1;
    }

    @Override
    public List<byte[]> entries() {
      return List.of();
    }

    @Override
    public void append(byte[] entry, boolean begins, Runnable durable) {
      throw new UnsupportedOperationException();
    }

    @Override
    public byte[] note() {
      return before;
    }

    @Override
    public void note(byte[] next) {
      note = next;
      hear.forEach(tokens -> tokens.noted(next));
    }

    @Override
    public boolean alone() {
      return true;
    }

    @Override
    public void whenConfirmed(Runnable task) {
      task.run();
    }
  }

  @TempDir Path folder;
  private final Token founding = Token.founding();
  private final List<SharedTokens> hear = new ArrayList<>();
  private byte[] note = {};
  private boolean led = true;
  private SharedTokens one;
  private SharedTokens other;

  @BeforeEach
  void start() throws IOException {
    one = master("one");
    other = master("other");
  }

  /** Returns a master with an empty disk. */
  private SharedTokens master(String name) throws IOException {
    var run = new RunFolder(Files.createDirectory(folder.resolve(name)));
    founding.secretOfRun().orElse(Secret.random()).write(run.secret());
    var tokens = new SharedTokens(Admissions.open(run, founding), () -> led);
    hear.add(tokens);
    return tokens;
  }

  private static boolean takes(SharedTokens master, Token token) {
    return master.isOpen() && master.admit(token.secret(), KEY).isPresent();
  }

  @Test
  void givenANewRun_whenOneLeads_thenAllTakeTheTokenThatFoundedIt() throws IOException {
    assertThat(one.isOpen()).isFalse();
    one.leads(new Term());
    assertThat(takes(one, founding)).isTrue();
    assertThat(takes(other, founding)).isTrue();
  }

  @Test
  void givenAnotherToken_thenNoMasterTakesTheFormerOneWhoeverLeads() throws IOException {
    one.leads(new Term());
    var next = other.another();
    var answer = other.replace(List.of(next), one::decide).toCompletableFuture();

    assertThat(answer.getNow(null).accepted()).isTrue();
    for (var master : hear) {
      assertThat(takes(master, founding)).isFalse();
      assertThat(takes(master, next)).isTrue();
    }
    other.leads(new Term());
    assertThat(takes(one, next)).isTrue();
  }

  /** The master has the token that founded the run, and nothing else. */
  @Test
  void givenAMasterThatComesBackWithAnEmptyDisk_thenItTakesNobodyBeforeItKnowsTheTokens()
      throws IOException {
    one.leads(new Term());
    one.replace(List.of(), one::decide);
    var back = master("back");
    assertThat(back.isOpen()).isFalse();

    back.noted(note);
    assertThat(back.isOpen()).isTrue();
    assertThat(takes(back, founding)).isFalse();
    led = false; // cut off: it may miss the next change
    assertThat(back.isOpen()).isFalse();
  }

  @Test
  void givenNoTokenInForce_whenItIsWithdrawnAgain_thenThatIsDone() throws IOException {
    one.leads(new Term());
    one.replace(List.of(), one::decide);
    var again = one.replace(List.of(), wanted -> {}).toCompletableFuture();
    assertThat(again.getNow(null).accepted()).isTrue();
  }
}
