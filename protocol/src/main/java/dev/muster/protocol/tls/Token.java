package dev.muster.protocol.tls;

import dev.muster.protocol.wire.Secret;
import java.security.MessageDigest;
import java.security.SecureRandom;
import java.util.Arrays;
import java.util.Base64;
import java.util.Optional;

/**
 * The credential with which a host joins a run, as one word to paste: {@code mu1.<hash of the
 * authority>.<secret>}. The hash authenticates the master before the secret is sent.
 *
 * @param authority the SHA-256 hash of the certificate authority's public key
 * @param secret 16 bytes
 */
public record Token(byte[] authority, byte[] secret) {
  /** The length of the secret. */
  public static final int BYTES = 16;

  private static final int HASH_BYTES = 32;
  private static final String VERSION = "mu1";
  private static final SecureRandom RANDOM = new SecureRandom();

  /** Creates another token for the runs of a certificate authority. */
  public static Token of(Authority authority) {
    return new Token(authority.hash(), random());
  }

  /**
   * Creates a token for a run that does not exist yet. The certificate authority is derived from
   * its secret, so any holder of this token can be the master.
   */
  public static Token founding() {
    var secret = random();
    return new Token(Authority.of(founded(secret)).hash(), secret);
  }

  private static byte[] random() {
    var secret = new byte[BYTES];
    RANDOM.nextBytes(secret);
    return secret;
  }

  private static Secret founded(byte[] secret) {
    return Secret.of(Arrays.copyOf(secret, Secret.BYTES)).derived("authority");
  }

  /** Returns the seed of the certificate authority; empty if this token is for an existing run. */
  public Optional<Secret> founds() {
    return Optional.of(founded(secret)).filter(seed -> isOf(Authority.of(seed)));
  }

  /**
   * Returns the secret of the run that this token founds, which is the same for all its masters;
   * empty if the token founds no run.
   */
  public Optional<Secret> secretOfRun() {
    return founds().map(Token::secretOfRun);
  }

  /** Returns a run's secret, given the seed of its certificate authority. */
  public static Secret secretOfRun(Secret seed) {
    return seed.derived("run");
  }

  /** Whether a run with this authority may accept this token. */
  public boolean isOf(Authority other) {
    return MessageDigest.isEqual(other.hash(), authority);
  }

  /**
   * Reads what {@link #text} wrote.
   *
   * @throws IllegalArgumentException the text is no token; the message does not repeat the text
   */
  public static Token parse(String text) {
    var words = text.strip().split("\\.", -1);
    if (words.length == 3 && words[0].equals(VERSION)) {
      try {
        var hash = Base64.getUrlDecoder().decode(words[1]);
        var secret = Base64.getUrlDecoder().decode(words[2]);
        if (hash.length == HASH_BYTES && secret.length == BYTES) {
          return new Token(hash, secret);
        }
      } catch (IllegalArgumentException e) {
        // its message would quote the secret
      }
    }
    throw new IllegalArgumentException(
        ("not a token: expected=%s.<%d letters>.<%d letters> actual=%d letters; paste the whole"
                + " word that muster token shows")
            .formatted(VERSION, 43, 22, text.strip().length()));
  }

  /** Returns a message without the secrets of the tokens in it. */
  public static String redact(String message) {
    return message.replaceAll(VERSION + "\\.[\\w-]{43}\\.[\\w-]+", VERSION + ".…");
  }

  /** Returns the token as text to paste, which includes the secret. */
  public String text() {
    var encoder = Base64.getUrlEncoder().withoutPadding();
    return VERSION + "." + encoder.encodeToString(authority) + "." + encoder.encodeToString(secret);
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof Token token
        && MessageDigest.isEqual(authority, token.authority)
        && MessageDigest.isEqual(secret, token.secret);
  }

  @Override
  public int hashCode() {
    return Arrays.hashCode(authority);
  }

  @Override
  public String toString() {
    return "Token[hidden]";
  }
}
