package dev.muster.master.wiring;

import dev.muster.master.jmx.Operator.Answer;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.tls.Admissions;
import dev.muster.protocol.tls.Token;
import dev.muster.protocol.wire.Handshake;
import dev.muster.raft.SharedLog;
import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The tokens that all masters of a run take: a note in their log has them, which the one that leads
 * replaces and each writes into its run folder. Any thread.
 */
final class SharedTokens implements Handshake.Desk {
  private static final Logger LOG = LoggerFactory.getLogger(SharedTokens.class);

  /** As the log has them. */
  record InForce(List<String> tokens) {
    static InForce of(List<Token> tokens) {
      return new InForce(tokens.stream().map(Token::text).toList());
    }

    @Override
    public String toString() {
      return "InForce[" + tokens.size() + "]";
    }
  }

  private record Wish(InForce tokens, CompletableFuture<Answer> done) {}

  private final Admissions admissions;
  private final BooleanSupplier led;
  private SharedLog.Term term; // the newest of this master; null: it has not led
  private Wish wish; // the newest; null: no caller waits
  private InForce inForce; // null: this master does not know it yet

  /**
   * Creates one master's view of the tokens.
   *
   * @param admissions the admissions in this master's run folder
   * @param led whether it knows who leads: else it may have missed that a token was withdrawn
   */
  SharedTokens(Admissions admissions, BooleanSupplier led) {
    this.admissions = admissions;
    this.led = led;
  }

  /** This master does: those of its folder are in force if the log has none. */
  synchronized void leads(SharedLog.Term next) throws IOException {
    term = next;
    if (next.note().length == 0) {
      next.note(RunJson.bytes(InForce.of(admissions.tokens())));
    }
  }

  /** The log says which are in force. */
  synchronized void noted(byte[] note) {
    try {
      var now = RunJson.value(note, InForce.class);
      admissions.replace(now.tokens().stream().map(Token::parse).toList());
      inForce = now;
      fulfil();
    } catch (IOException | IllegalArgumentException e) {
      inForce = null;
      LOG.error("no new host can join through this master: cannot save the current tokens", e);
    }
  }

  private void fulfil() {
    if (wish != null && wish.tokens().equals(inForce)) {
      wish.done().complete(new Answer(true, "done: it applies to all masters of the run"));
      wish = null;
    }
  }

  /**
   * Asks the leader to replace the tokens in force.
   *
   * @param tokens the new tokens; if empty, no new host may join
   * @param ask tells the master that leads
   * @return completes once this master accepts them; until then the outcome is unknown
   */
  CompletionStage<Answer> replace(List<Token> tokens, Asking ask) {
    var wanted = InForce.of(tokens);
    var done = new CompletableFuture<Answer>();
    synchronized (this) {
      wish = new Wish(wanted, done);
      fulfil(); // when they are in force already
    }
    try {
      ask.leader(RunJson.bytes(wanted));
    } catch (IOException impossible) {
      done.completeExceptionally(impossible);
    }
    return done;
  }

  /** How the master that leads hears of it. */
  interface Asking {
    void leader(byte[] wanted);
  }

  /** Lost unless this master leads. */
  synchronized void decide(byte[] wanted) {
    if (term != null) {
      term.note(wanted);
    }
  }

  /** One more, which is not in force yet. */
  Token another() {
    return admissions.another();
  }

  @Override
  public synchronized boolean isOpen() {
    return inForce != null && led.getAsBoolean();
  }

  @Override
  public Optional<byte[]> admit(byte[] token, byte[] publicKey) {
    return admissions.admit(token, publicKey);
  }
}
