package dev.muster.protocol.tls;

import dev.muster.protocol.wire.Secret;
import java.io.ByteArrayInputStream;
import java.math.BigInteger;
import java.net.InetAddress;
import java.net.UnknownHostException;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.MessageDigest;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.Signature;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.security.spec.NamedParameterSpec;
import java.security.spec.X509EncodedKeySpec;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;

/**
 * The certificate authority of one run (X.509, Ed25519). Its key is derived from a secret of 32
 * bytes, so any process with that secret is this authority, on any host and after every restart.
 * Thread-safe.
 */
public final class Authority {
  /** What a certificate says that its holder is. */
  public enum Role {
    MASTER,
    AGENT
  }

  /** How long a certificate is valid. It is renewed when a third of this time has passed. */
  public static final Duration VALIDITY = Duration.ofDays(6);

  /** How far a certificate is backdated, for clocks that are behind. */
  static final Duration BEFORE = Duration.ofDays(1);

  private static final Duration VALIDITY_OF_OWN = Duration.ofDays(3650);
  private static final int SERIAL_BITS = 120;
  private static final int KEY_ID_BYTES = 20;

  private static final byte[] ED25519 = Der.sequence(Der.oid(0x2B, 0x65, 0x70));
  private static final byte[] COMMON_NAME = Der.oid(0x55, 0x04, 0x03);
  private static final byte[] BASIC_CONSTRAINTS = Der.oid(0x55, 0x1D, 0x13);
  private static final byte[] KEY_USAGE = Der.oid(0x55, 0x1D, 0x0F);
  private static final byte[] OTHER_NAMES = Der.oid(0x55, 0x1D, 0x11);
  private static final byte[] SUBJECT_KEY_ID = Der.oid(0x55, 0x1D, 0x0E);
  private static final byte[] AUTHORITY_KEY_ID = Der.oid(0x55, 0x1D, 0x23);
  private static final byte[] SIGNS_CERTIFICATES = Der.bits(2, new byte[] {0x04});
  private static final byte[] SIGNS = Der.bits(7, new byte[] {(byte) 0x80});
  private static final String NAME = "muster authority";

  private final Secret secret;
  private final KeyPair keys;
  private final SecureRandom random = new SecureRandom();

  private Authority(Secret secret) {
    this.secret = secret;
    this.keys = pair(new Given(secret.bytes()));
  }

  /** The authority of that secret. */
  public static Authority of(Secret secret) {
    return new Authority(secret);
  }

  /** Returns the bearer token of commands that reach a master's console from another host. */
  public String consoleToken() {
    return HexFormat.of().formatHex(secret.derive("remote console"));
  }

  static KeyPair freshKeys() {
    return pair(new SecureRandom());
  }

  /** The private key of Ed25519 is 32 random bytes (RFC 8032, 5.1.5). */
  private static KeyPair pair(SecureRandom random) {
    try {
      var generator = KeyPairGenerator.getInstance("Ed25519");
      generator.initialize(NamedParameterSpec.ED25519, random);
      return generator.generateKeyPair();
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("every JDK has Ed25519", e);
    }
  }

  /** A generator that returns the given bytes, so that the keys follow from the secret. */
  private static final class Given extends SecureRandom {
    private static final long serialVersionUID = 1;

    private final transient byte[] bytes;

    Given(byte[] bytes) {
      this.bytes = bytes;
    }

    @Override
    public void nextBytes(byte[] into) {
      if (into.length != bytes.length) {
        throw new IllegalStateException(
            "the JDK makes keys of Ed25519 in another way: bytes=" + into.length);
      }
      System.arraycopy(bytes, 0, into, 0, into.length);
    }
  }

  /** Returns the SHA-256 hash of the public key, by which peers recognize this authority. */
  public byte[] hash() {
    return hash(keys.getPublic());
  }

  static byte[] hash(PublicKey key) {
    try {
      return MessageDigest.getInstance("SHA-256").digest(key.getEncoded());
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("every JDK has SHA-256", e);
    }
  }

  /** Returns the key and the certificate of a new member of the run, valid from {@code now}. */
  public Identity identity(Role role, Instant now) {
    var fresh = freshKeys();
    return new Identity(fresh.getPrivate(), chain(role, fresh.getPublic(), now));
  }

  /**
   * Returns the certificate of a key, followed by this authority's certificate.
   *
   * @param publicKey the key in its X.509 encoding
   * @throws GeneralSecurityException the key is no Ed25519 key
   */
  public List<X509Certificate> certify(Role role, byte[] publicKey, Instant now)
      throws GeneralSecurityException {
    var key = KeyFactory.getInstance("Ed25519").generatePublic(new X509EncodedKeySpec(publicKey));
    return chain(role, key, now);
  }

  /**
   * Issues a master's identity for clients outside the run, which verify the host name that they
   * connected to.
   *
   * @param host a host name or a numeric address
   */
  public Identity identityOf(String host, Instant now) {
    var fresh = freshKeys();
    var ofHost =
        certificate(Role.MASTER.name(), fresh.getPublic(), now, VALIDITY, false, names(host));
    return new Identity(fresh.getPrivate(), List.of(ofHost, own(now)));
  }

  private static byte[] names(String host) {
    boolean numbers = host.contains(":") || host.matches("[0-9.]+");
    try {
      var name =
          numbers
              ? Der.tagged(0x87, InetAddress.getByName(host).getAddress()) // no DNS lookup
              : Der.tagged(0x82, host.getBytes(StandardCharsets.US_ASCII));
      return extension(OTHER_NAMES, false, Der.sequence(name));
    } catch (UnknownHostException e) {
      throw new IllegalArgumentException("no address: host=" + host, e);
    }
  }

  private List<X509Certificate> chain(Role role, PublicKey key, Instant now) {
    return List.of(certificate(role.name(), key, now, VALIDITY, false, new byte[0]), own(now));
  }

  private X509Certificate own(Instant now) {
    return certificate(NAME, keys.getPublic(), now, VALIDITY_OF_OWN, true, new byte[0]);
  }

  private X509Certificate certificate(
      String name,
      PublicKey key,
      Instant now,
      Duration validity,
      boolean authority,
      byte[] otherNames) {
    var content =
        Der.sequence(
            Der.tagged(0xA0, Der.integer(BigInteger.TWO)), // version 3
            Der.integer(new BigInteger(SERIAL_BITS, random).add(BigInteger.ONE)),
            ED25519,
            name(NAME),
            Der.sequence(Der.time(now.minus(BEFORE)), Der.time(now.plus(validity))),
            name(name),
            key.getEncoded(),
            Der.tagged(
                0xA3,
                Der.sequence(
                    extension(
                        BASIC_CONSTRAINTS,
                        true,
                        authority ? Der.sequence(Der.yes()) : Der.sequence()),
                    extension(KEY_USAGE, true, authority ? SIGNS_CERTIFICATES : SIGNS),
                    otherNames,
                    extension(SUBJECT_KEY_ID, false, Der.octets(id(key))),
                    extension(
                        AUTHORITY_KEY_ID,
                        false,
                        Der.sequence(Der.tagged(0x80, id(keys.getPublic())))))));
    try {
      var signature = Signature.getInstance("Ed25519");
      signature.initSign(keys.getPrivate());
      signature.update(content);
      var whole = Der.sequence(content, ED25519, Der.bits(0, signature.sign()));
      return (X509Certificate)
          CertificateFactory.getInstance("X.509")
              .generateCertificate(new ByteArrayInputStream(whole));
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("cannot make a certificate: name=" + name, e);
    }
  }

  private static byte[] name(String text) {
    return Der.sequence(Der.tagged(0x31, Der.sequence(COMMON_NAME, Der.text(text))));
  }

  private static byte[] extension(byte[] kind, boolean critical, byte[] value) {
    return critical
        ? Der.sequence(kind, Der.yes(), Der.octets(value))
        : Der.sequence(kind, Der.octets(value));
  }

  private static byte[] id(PublicKey key) {
    return Arrays.copyOf(hash(key), KEY_ID_BYTES);
  }
}
