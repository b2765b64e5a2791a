package dev.muster.protocol.tls;

import static java.nio.charset.StandardCharsets.US_ASCII;

import dev.muster.protocol.RunId;
import dev.muster.protocol.wire.Secret;
import java.nio.BufferUnderflowException;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.List;

/**
 * What a master gives to a host that may join: u8 length and ASCII of the run id, the run's secret
 * (32 bytes), then u16 length and DER of its certificate and of the authority's.
 *
 * @param secret by which all ends of the run's own protocols know each other
 */
public record Admission(RunId run, Secret secret, List<X509Certificate> chain) {
  /** Its size, at most. */
  public static final int BYTES_MAX = 4 << 10;

  /** As it travels. */
  public byte[] bytes() {
    var out = ByteBuffer.allocate(BYTES_MAX);
    var name = run.name().getBytes(US_ASCII);
    out.put((byte) name.length).put(name).put(secret.bytes());
    try {
      for (var certificate : chain) {
        var der = certificate.getEncoded();
        out.putShort((short) der.length).put(der);
      }
    } catch (GeneralSecurityException e) {
      throw new IllegalStateException("a certificate that was made cannot be written", e);
    }
    var bytes = new byte[out.flip().remaining()];
    out.get(bytes);
    return bytes;
  }

  /**
   * Parses an admission received from an authenticated master.
   *
   * @throws IllegalArgumentException the bytes are not an admission
   */
  public static Admission of(byte[] bytes) {
    var in = ByteBuffer.wrap(bytes);
    try {
      var run = new RunId(new String(take(in, in.get() & 0xFF), US_ASCII));
      var secret = Secret.of(take(in, Secret.BYTES));
      var chain = new ArrayList<X509Certificate>();
      while (in.hasRemaining()) {
        chain.add(Identity.certificate(take(in, in.getShort() & 0xFFFF)));
      }
      return new Admission(run, secret, List.copyOf(chain));
    } catch (BufferUnderflowException | GeneralSecurityException e) {
      throw new IllegalArgumentException("not an admission: bytes=" + bytes.length, e);
    }
  }

  private static byte[] take(ByteBuffer in, int length) {
    var bytes = new byte[length];
    in.get(bytes);
    return bytes;
  }
}
