package dev.muster.protocol.auth;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.SecureRandom;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;

/**
 * Mutual challenge-response: two peers prove that they know a key without sending it. They exchange
 * nonces, and each sends HMAC-SHA256(key, magic | role | context | client nonce | server nonce |
 * payload). The caller does the framing. Thread-safe.
 *
 * <p>Fresh nonces prevent replay, the role prevents reflection, and the magic keeps a proof from
 * passing in another protocol with the same key.
 */
public final class MutualAuth {
  public static final int NONCE_BYTES = 32;
  public static final int PROOF_BYTES = 32;
  private static final String ALGORITHM = "HmacSHA256";
  private static final SecureRandom RANDOM = new SecureRandom();

  private final SecretKeySpec key;
  private final byte[] magic;
  private final byte[] context;

  /** Copies all arrays. The context must encode its own length, so that no two inputs collide. */
  public MutualAuth(byte[] key, int keyBytesMin, byte[] magic, byte[] context) {
    if (key.length < keyBytesMin) {
      throw new IllegalArgumentException(
          "key too short: minBytes=" + keyBytesMin + " actualBytes=" + key.length);
    }
    this.key = new SecretKeySpec(key, ALGORITHM);
    this.magic = magic.clone();
    this.context = context.clone();
  }

  /** A fresh nonce for one connection. */
  public static byte[] nonce() {
    var nonce = new byte[NONCE_BYTES];
    RANDOM.nextBytes(nonce);
    return nonce;
  }

  /** The proofs of the peer that connects. */
  public Proofs asClient(byte[] mine, byte[] theirs, byte... payload) {
    return new Proofs(mac("client", mine, theirs, payload), mac("server", mine, theirs, payload));
  }

  /** The proofs of the peer that listens. */
  public Proofs asServer(byte[] mine, byte[] theirs, byte... payload) {
    return new Proofs(mac("server", theirs, mine, payload), mac("client", theirs, mine, payload));
  }

  private byte[] mac(String role, byte[] clientNonce, byte[] serverNonce, byte[] payload) {
    try {
      var mac = Mac.getInstance(ALGORITHM);
      mac.init(key);
      mac.update(magic);
      mac.update(role.getBytes(US_ASCII));
      mac.update(context);
      mac.update(clientNonce);
      mac.update(serverNonce);
      return mac.doFinal(payload);
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("every JDK has " + ALGORITHM, e);
    }
  }

  /** What one peer sends, and what it expects, on one connection. */
  public static final class Proofs {
    private final byte[] own;
    private final byte[] expected;

    private Proofs(byte[] own, byte[] expected) {
      this.own = own;
      this.expected = expected;
    }

    /** The proof to send. */
    public byte[] own() {
      return own.clone();
    }

    /** Whether the other peer's proof is valid; compares in constant time. */
    public boolean accepts(byte[] proof) {
      return MessageDigest.isEqual(expected, proof);
    }
  }
}
