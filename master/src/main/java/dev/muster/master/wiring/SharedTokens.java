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
 * The tokens that all masters of a run accept. They are a note in the masters' log, which the
 * leader replaces and each master writes into its run folder. Thread-safe.
 */
final class SharedTokens implements Handshake.Desk {
  private static final Logger LOG = LoggerFactory.getLogger(SharedTokens.class);

  /** The valid tokens, as the log stores them. */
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
  private SharedLog.Term term; // this master's newest term; null: it has not led
  private Wish wish; // the newest request; null: no caller waits
  private InForce inForce; // null: this master does not know the valid tokens yet

  /**
   * Creates one master's view of the tokens.
   *
   * @param admissions the admissions in this master's run folder
   * @param led whether this master knows the leader; otherwise it may have missed that a token was
   *     withdrawn
   */
  SharedTokens(Admissions admissions, BooleanSupplier led) {
    this.admissions = admissions;
    this.led = led;
  }

  /** This master leads. The tokens of its run folder are in force if the log has no note. */
  synchronized void leads(SharedLog.Term next) throws IOException {
    term = next;
    if (next.note().length == 0) {
      next.note(RunJson.bytes(InForce.of(admissions.tokens())));
    }
  }

  /** The log reports which tokens are in force. */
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
   * @param ask sends the request to the leader
   * @return completes once this master accepts the new tokens; until then the outcome is unknown
   */
  CompletionStage<Answer> replace(List<Token> tokens, Asking ask) {
    var wanted = InForce.of(tokens);
    var done = new CompletableFuture<Answer>();
    synchronized (this) {
      wish = new Wish(wanted, done);
      fulfil(); // the tokens may be in force already
    }
    try {
      ask.leader(RunJson.bytes(wanted));
    } catch (IOException impossible) {
      done.completeExceptionally(impossible);
    }
    return done;
  }

  /** Sends a request for other tokens to the leader. */
  interface Asking {
    void leader(byte[] wanted);
  }

  /** Writes the wanted tokens to the log; the request is dropped unless this master leads. */
  synchronized void decide(byte[] wanted) {
    if (term != null) {
      term.note(wanted);
    }
  }

  /** Returns a new token, which is not in force yet. */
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
