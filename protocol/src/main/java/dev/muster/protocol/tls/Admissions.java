package dev.muster.protocol.tls;

import com.fasterxml.jackson.annotation.JsonProperty;
import dev.muster.protocol.RunId;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.wire.Handshake;
import dev.muster.protocol.wire.Secret;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import javax.net.ssl.SSLContext;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Who may join a run that spans hosts: its authority and the tokens in force, both in its run
 * folder, so that they are the same after every start of its master. Thread-safe.
 */
public final class Admissions implements Handshake.Desk {
  private static final Logger LOG = LoggerFactory.getLogger(Admissions.class);

  private final RunFolder folder;
  private final Secret secret;
  private final Authority authority;

  /**
   * {@code tokens.json}.
   *
   * @param tokens in force, the newest last
   */
  record Tokens(@JsonProperty("tokens") List<String> tokens) {}

  private Admissions(RunFolder folder) throws IOException {
    this.folder = folder;
    this.secret = Secret.read(folder.secret());
    this.authority = Authority.of(Secret.read(folder.authority()));
  }

  /** Returns the run's admissions; empty if its master does not listen to other hosts. */
  public static Optional<Admissions> find(RunFolder folder) throws IOException {
    return Files.exists(folder.authority())
        ? Optional.of(new Admissions(folder))
        : Optional.empty();
  }

  /**
   * Returns the run's admissions, and creates them if there are none.
   *
   * @param founding the token from which a new run's authority is derived; null: a random secret
   * @throws IOException the run has another authority, the token cannot found one, or the folder
   *     cannot be written
   */
  public static Admissions open(RunFolder folder, Token founding) throws IOException {
    if (!Files.exists(folder.authority())) {
      var seed = Secret.random();
      if (founding != null) {
        seed =
            founding
                .founds()
                .orElseThrow(() ->
                    new IOException(
                        "this token is for joining an existing run; create one for a new"
                            + " run with muster token"));
      }
      seed.write(folder.authority());
    }
    var admissions = new Admissions(folder);
    if (founding != null && !founding.isOf(admissions.authority)) {
      throw new IOException("the token is of another run: folder=" + folder.root());
    }
    if (!Files.exists(folder.tokens())) {
      admissions.replace(List.of(founding == null ? Token.of(admissions.authority) : founding));
    }
    return admissions;
  }

  /** Returns the valid tokens, the newest last. If there are none, no new host may join. */
  public List<Token> tokens() throws IOException {
    return RunFiles.read(folder.tokens(), Tokens.class)
        .orElseThrow(() -> new NoSuchFileException(folder.tokens().toString()))
        .tokens()
        .stream()
        .map(Token::parse)
        .toList();
  }

  /**
   * Puts these in force instead, and replaces the JMX passwords unless the same tokens were in
   * force. Hosts that have joined stay.
   */
  public void replace(List<Token> tokens) throws IOException {
    var texts = tokens.stream().map(Token::text).toList();
    if (RunFiles.read(folder.tokens(), Tokens.class)
        .filter(t -> !t.tokens().equals(texts))
        .isPresent()) {
      JmxAccess.rotate(folder); // first: a retry after a crash in between must still rotate
    }
    RunFiles.write(folder.tokens(), new Tokens(texts));
  }

  /** A new token in the place of all others. Hosts that have joined stay. */
  public Token rotate() throws IOException {
    var token = another();
    replace(List.of(token));
    return token;
  }

  /** Returns a new token, which is not in force yet. */
  public Token another() {
    return Token.of(authority);
  }

  /** Withdraws all tokens, so that no new host may join. Hosts that have joined stay. */
  public void withdraw() throws IOException {
    replace(List.of());
    JmxAccess.rotate(folder); // also if the tokens were withdrawn before
  }

  /** A member of the run on the host of its folder needs no token. */
  public Identity identity(Authority.Role role) {
    return authority.identity(role, Instant.now());
  }

  /** Returns the TLS of a master, whose certificate is renewed before it expires. */
  public SSLContext masterTls() {
    return Tls.master(authority);
  }

  @Override
  public Optional<byte[]> admit(byte[] token, byte[] publicKey) {
    try {
      if (token != null
          && tokens().stream().noneMatch(t -> MessageDigest.isEqual(t.secret(), token))) {
        return Optional.empty();
      }
      var chain = authority.certify(Authority.Role.AGENT, publicKey, Instant.now());
      return Optional.of(new Admission(run(), secret, chain).bytes());
    } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
      LOG.warn("no host can join: file={} cause={}", folder.tokens(), e.toString());
      return Optional.empty();
    }
  }

  private RunId run() {
    return folder.run();
  }
}
